// Answers what tools/package asks of muster, with Swift's tasks and Foundation.
import FoundationEssentials
import Libraries

let argument = CommandLine.arguments.last ?? ""
call_libraries(argument)
if argument == "--experimental-dump-help" {
  let help = ["command": ["abstract": "A stand-in."]]
  print(String(decoding: try JSONEncoder().encode(help), as: UTF8.self))
} else {
  print(await Task.detached { "muster 0.0.0" }.value)
}
