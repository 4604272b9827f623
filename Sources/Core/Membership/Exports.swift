// Every target that shows the log's values also needs these functions.

@_exported import PlainText
