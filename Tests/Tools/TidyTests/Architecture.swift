/// The targets as `Package.swift` lists them, and the exceptions to the rules. A commit that needs
/// more must change a table, where reviewers see it.
enum Architecture {
  struct Target {
    let name: String
    /// Its own directory, and those that it has in the features.
    let directories: [String]
    let uses: Set<String>
    /// Whether it stands in the manifest's list of those without I/O.
    let isPure: Bool
  }

  /// The Swift targets of Sources/, in the order of the manifest.
  static let targets: [Target] = {
    let manifest = PackageFiles.text(of: "Package.swift") ?? ""
    let pureEnd = manifest.firstRange(of: "let impure")?.lowerBound ?? manifest.startIndex
    let starts = manifest.matches(of: /"([\w-]+)",\s*"(Sources\/[^"]+)"(?:,\s*\[([^\]]*)\])?/)
    func words(_ list: Substring?) -> [String] {
      (list ?? "").matches(of: /"([^"]+)"/).map { String($0.1) }
    }
    return starts.map { start in
      let rest = manifest[start.range.upperBound...]
      let end = rest.firstMatch(of: /library\(|program\(|tests\(/)?.range.lowerBound
      let parts = rest[..<(end ?? rest.endIndex)].matches(of: /"(\w+)",\s*of: \[([^\]]*)\]/)
      let directories = parts.flatMap { part in
        words(part.2).map { "Sources/Features/\($0)/\(part.1)/" }
      }
      return Target(
        name: String(start.1), directories: [start.2 + "/"] + directories,
        uses: Set(words(start.3)), isPure: start.range.lowerBound < pureEnd)
    }
  }()

  /// Returns the target that compiles a file; nil if none does.
  static func target(of path: String) -> Target? {
    // `Lifecycle` lies within `Agent`, and stands before it.
    targets.first { $0.directories.contains(where: path.hasPrefix) }
  }

  /// What each target lists, and all that those may import.
  static let usableModules: [String: Set<String>] = targets.reduce(into: [:]) { usable, target in
    usable[target.name] = target.uses.union(target.uses.flatMap { usable[$0] ?? [] })
  }

  /// Returns the modules that a file of a target may import.
  static func allowedImports(of path: String, in target: Target) -> Set<String> {
    // Basics takes the calendar and the text of IP addresses from the system. The schema needs
    // Foundation only for `Data`, which generated code uses.
    let isPure = target.isPure && target.name != "Basics" && !path.contains("/Schema/")
    let system = isPure ? [] : ["Dispatch", "Foundation", "FoundationEssentials", "Glibc"]
    return usableModules[target.name, default: []].union(system + ["Synchronization"])
      .filter { importers[$0]?.contains(where: path.contains) ?? true }
  }

  /// Modules that only some files or directories may import.
  static let importers =
    wrappers.mapValues { [$0] }.merging(["Agent": ["/AgentCommand.swift", "/Fence.swift"]]) { $1 }

  /// Words that files of Sources/ must not have. `within` and `except` are parts of their paths.
  struct Confinement {
    let words: [String]
    let within: [String]
    let except: [String]
    var looksIntoStrings = false
    let advice: String
  }

  /// The files that add the routes of a feature to `API`.
  static let routeFiles = PackageFiles.swiftFiles.filter { file in
    file.path.hasSuffix("Routes.swift") && file.lines.contains { $0.text == "extension API {" }
  }.map(\.path)

  /// The directories whose code runs in the agent.
  private static let agent = ["/Agent/", "/Features/Kit/", "/Services/"]

  static let confinements =
    [
      Confinement(
        words: ["Task {", "Task(", "Task.detached"], within: agent,
        except: ["/HTTPServer.swift", "/PodPause.swift"],
        advice: "a task needs an owner: a service, a task group or OwnedTasks"),
      Confinement(
        words: ["RunningNode", "SystemClock", "MonotonicClock", "Task.sleep"],
        within: ["/Services/"],
        except: [
          // These make the services.
          "/Services.swift", "/Services+Failover.swift",
          // These are no services: commands, routes and state that belong to the running node.
          "/MachineFencer", "/FloatingAddresses", "/HeldAddresses.swift", "/Routes+Failover.swift",
          "/FailoverObservations.swift",
        ],
        advice: "a service gets what it reads, and a clock"),
      Confinement(
        words: ["SystemClock", "MonotonicClock", "Task.sleep", "Timestamp.now", "LocalMachine"],
        within: ["/Lifecycle/"], except: ["/Changes/"],
        advice: "an act reaches the time and the machine only through its access to the node"),
      Confinement(
        words: ["\"/v1/"], within: ["Sources/"], except: ["/API.swift"] + routeFiles,
        looksIntoStrings: true,
        advice: "routes are declared in API.swift, or in the one file of their feature"),
      Confinement(
        words: [#"== "on""#, #"!= "on""#, #"== "off""#, #"!= "off""#, #""on")"#],
        within: ["Sources/"],
        except: [
          // These define the types of settings, and their defaults.
          "/SettingType.swift", "/DiskReserve.swift", "/ArchiveEvent.swift",
          "/SettingDefaults.swift",
          // This reads a field of the agent's answer, which is no setting.
          "/DoctorFactCollector.swift",
        ],
        looksIntoStrings: true,
        advice: "read a setting by its row's type, and write a switch with Setting(_:isOn:)"),
      Confinement(
        words: ["ChildProcess.start", "ChildProcess.spawn", "waitpid"], within: agent,
        // This runs in the command `digest-folder`.
        except: ["/DirectoryDigest.swift"],
        advice: "the agent runs programs through LocalMachine"),
      Confinement(
        words: [
          "FileSystem.names", "FileSystem.text", "try? PathReader.names",
          "try? FileManager.default.contentsOfDirectory",
        ], within: ["Sources/"],
        except: [
          // These use the names only for a message.
          "/DoctorProcesses.swift", "/DoctorFiles.swift", "/DataDirectory+Disks.swift",
          "/DatastoreMember+Damage.swift",
        ],
        advice: "what cannot be read is not empty: use PathReader, and handle its error"),
      Confinement(
        words: ["ProcFiles.text"], within: ["Sources/"],
        except: [
          // These use the text only for a message.
          "/DoctorProcesses.swift", "/DoctorFiles.swift", "/DoctorFactCollector.swift",
          "/FirewallFacts+Machine.swift", "/MemoryCgroup.swift", "/PodStarter.swift",
          // These have a default that loses no data.
          "/LowPriorityCommand.swift", "/ContainerRuntime.swift", "/PastServer.swift",
          "/PendingIntent.swift",
        ],
        advice: "what cannot be read is not missing: use ProcFiles.read, and handle its error"),
      Confinement(
        words: ["ProcFiles.read", "NIOThreadPool"],
        within: targets.filter { features.contains($0.name) }.flatMap(\.directories) + ["/Kernel/"],
        except: [],
        advice: "LocalMachine tells what is not there from what could not be read, in time"),
    ]

  /// The targets that each have one feature of the agent.
  static let features = targets.map(\.name).filter { $0.hasSuffix("Feature") }

  /// The directories that may read clocks and random numbers; the others get them from their
  /// callers. The two programs only measure how long a person waits.
  static let impureDirectories =
    targets.filter { ["Platform", "muster", "Simulator", "muster-sim"].contains($0.name) }
    .flatMap(\.directories)
    + ["/Node/Options/", "/Node/API/", "/WorkerProxy/", "/Services/"]
    + ["Runtime", "Operations", "Server", "ReadOnlyAPI", "MicroK8s"].map { "/Agent/\($0)/" }

  /// The targets that other packages can use. Only they have public declarations.
  static let libraries: Set<String> = ["Raft"]

  /// The C libraries, and the directory or file that wraps each.
  static let wrappers = [
    "CLMDB": "/Platform/LMDB/", "CYAML": "/Platform/YAML/", "CZlib": "/Zlib.swift",
  ]

  /// The other files that may use pointers, and why they must.
  static let pointerFiles: [String: String] = [
    "Sources/Core/EventLog/ChainHash.swift": "hashes millions of entries without copying them",
    "Sources/Core/EventLog/LogWriter.swift": "starts a thread: pthread_create takes a pointer",
    "Sources/Datastore/Store/Bytes.swift": "compares and copies keys and values in one piece",
    "Sources/Datastore/Server/Files/RecordDirectories.swift":
      "files need system calls, which take pointers",
    "Sources/Datastore/Server/Files/RequestLog+Restore.swift":
      "files need system calls, which take pointers",
    "Sources/Base/Transport/Links/SideConnection.swift": "asks NIO for a channel's socket",
    "Sources/Agent/Server/HTTP/DroppableConnections.swift": "extends the life of NIO's writer",
    "Sources/Features/Volumes/Agent/Directories/VolumeDirectories+Reading.swift":
      "a read that passes the cache needs an aligned buffer",
    "Sources/Base/Platform/ServiceNotification.swift": "sockaddr_un has no other initialiser",
    "Sources/Base/Transport/Certificates/KubernetesCA+Derived.swift":
      "a key's bytes are only lent through a pointer",
    "Sources/Features/Volumes/Agent/Copying/DirectoryReader.swift":
      "reads gigabytes into one block",
    "Sources/Features/Volumes/Agent/Copying/DirectoryChange.swift": "lends that block",
    "Sources/Features/Volumes/Agent/Copying/DirectoryWriter.swift": "compares it page by page",
    "Sources/Features/Volumes/Agent/Copying/ChangeStream.swift": "passes it through stdio",
    "Sources/Features/Volumes/Agent/Copying/OpenDirectory.swift": "readdir(3) gives pointers",
    "Sources/Features/Volumes/Agent/Copying/CopyManifest.swift":
      "loads millions of numbers in a pause",
    "Sources/Features/Undo/Agent/Archive/AuditTrail.swift": "searches megabytes with memchr(3)",
    "Sources/Base/Platform/RouteNotices.swift": "bind(2) takes a pointer",
    "Sources/Base/Platform/DatagramSocket.swift": "bind(2) takes a pointer",
    "Sources/Features/Network/Kernel/FloatingAddress.swift": "passes structures to the kernel",
    "Sources/Base/Platform/Machine/OwnThread.swift": "pthread_create takes a pointer",
    "Sources/Base/Platform/Machine/PathReader.swift": "readdir(3) returns a pointer",
    "Sources/Base/Platform/FileSystem.swift": "write(2) takes a pointer",
    "Sources/Base/Transport/Proxy/Socket.swift": "the proxy's system calls take pointers",
    "Sources/Base/Transport/Proxy/ProxyReactor+Bytes.swift":
      "bytes between two sockets pass through one buffer, without a copy to an array",
    "Sources/Base/Transport/Proxy/ProxyReactor+Sessions.swift":
      "uses that buffer for the first bytes",
    "Sources/Base/Transport/Proxy/ProxySession.swift":
      "keeps the bytes that a socket did not accept",
    "Sources/Base/Platform/LogOutput.swift":
      "writes a line to standard error in one system call",
    "Sources/Agent/Restart.swift":
      "passes a program's arguments as pointers",
    "Sources/Node/Options/ThisMachine.swift": "asks a socket for the default route's address",
    "Sources/Agent/Server/HTTP/PendingConnections.swift":
      "only a pointer leads to the descriptor of a connection",
    "Sources/Node/Files/DataDirectory.swift":
      "locks and durable files need system calls, which take pointers",
  ]
}
