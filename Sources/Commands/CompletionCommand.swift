import ArgumentParser

struct CompletionCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "completion", abstract: "Print the script with which a shell completes commands.",
    discussion: """
      The package installs these scripts. They complete commands, options, settings and files, and \
      ask kubectl and Helm for their own words. Nodes and join tokens come from the agent, so they \
      need a shell of root or of the data directory's owner.

      Examples:

        muster completion bash > /etc/bash_completion.d/muster
      """)

  enum Shell: String, ExpressibleByArgument, CaseIterable {
    case bash, zsh, fish
  }

  @Argument(help: "The shell.")
  var shell: Shell

  func run() {
    let kind: CompletionShell =
      switch shell {
      case .bash: .bash
      case .zsh: .zsh
      case .fish: .fish
      }
    Terminal.out(Muster.completionScript(for: kind) + "\n")
  }
}
