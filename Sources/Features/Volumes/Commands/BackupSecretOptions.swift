// Where the passphrase or key of a backup comes from. It is never an argument, which other users of
// the machine could read.

import ArgumentParser
import Basics
import Glibc
import Membership
import NodeKit
import Platform

struct BackupSecretOptions: ParsableArguments {
  @Option(
    file:
      "A file with the key or passphrase, of 12 bytes or more; - for standard input (default: "
      + "backup.key in the data directory, else the command asks).")
  var keyFile: String?
  @Flag(help: "Ask for a passphrase, although there is a backup.key.")
  var passphrase = false

  func validate() throws {
    if passphrase, keyFile != nil { throw ValidationError("give --key-file or --passphrase") }
  }

  /// - Parameter isNew: whether a backup is written, so that a passphrase is typed twice.
  func read(_ directory: DataDirectory, isNew: Bool) throws(Failure) -> BackupSecret {
    let own = directory.backupKey
    if let path = keyFile ?? (!passphrase && directory.exists(own) ? own : nil) {
      return try BackupSecret(file: path)
    }
    var settings = termios()
    guard tcgetattr(STDIN_FILENO, &settings) == 0 else {
      let advice =
        isNew && !directory.exists(own)
        ? "Create a key, and keep a copy on another machine: (umask 077; openssl rand -hex 32 "
          + ">\(shellQuoted(own)))" : "Name a file that has it, or the key: --key-file FILE"
      throw Failure(
        "a backup is encrypted, and there is no terminal to ask for a passphrase. \(advice)",
        .usage)
    }
    var silent = settings
    silent.c_lflag &= ~tcflag_t(ECHO)
    tcsetattr(STDIN_FILENO, TCSANOW, &silent)
    defer { tcsetattr(STDIN_FILENO, TCSANOW, &settings) }
    let typed = ask("Passphrase of the backup:")
    let secret = try BackupSecret(typed, origin: "the passphrase")
    guard !isNew || ask("Once more:") == typed else {
      throw Failure("the two passphrases differ, and nothing was written", .usage)
    }
    return secret
  }

  private func ask(_ question: String) -> [UInt8] {
    Terminal.note(question)
    return Array((readLine() ?? "").utf8)
  }
}
