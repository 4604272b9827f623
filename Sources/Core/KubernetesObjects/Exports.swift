// Every target that reads objects also needs `JSONValue`.

@_exported import PlainText
