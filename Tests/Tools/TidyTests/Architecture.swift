/// The targets as `Package.swift` lists them, and the exceptions to the rules. A commit that needs
/// more must change a table, where reviewers see it.
enum Architecture {
  struct Target {
    let layer: String
    let name: String
    let uses: Set<String>
  }

  /// The targets of Sources/, in the order of the manifest.
  static let targets: [Target] = {
    let manifest = PackageFiles.file("Package.swift")?.lines.map(\.text).joined() ?? ""
    return manifest.matches(of: /"Sources\/(\w+)\/([\w-]+)"(?:,\s*\[([^\]]*)\])?/).map { match in
      let uses = (match.3 ?? "").matches(of: /"([^"]+)"/).map { String($0.1) }
      return Target(layer: String(match.1), name: String(match.2), uses: Set(uses))
    }
  }()

  /// The layers that have no I/O, so that they import no module of the system.
  static let pureLayers: Set<String> = ["Core", "Simulation"]

  static let allowedImports: [String: Set<String>] = Dictionary(
    uniqueKeysWithValues: targets.map { target in
      // Basics takes the calendar and the text of IP addresses from the system. Schema needs
      // Foundation only for `Data`, which generated code uses.
      let isPure = pureLayers.contains(target.layer) && !["Basics", "Schema"].contains(target.name)
      let system = isPure ? [] : ["Dispatch", "Foundation", "FoundationEssentials", "Glibc"]
      return (target.name, target.uses.union(system + ["Synchronization"]))
    })

  /// Modules that only one file may import.
  static let onlyImporters = ["Agent": "Sources/Programs/muster/AgentCommand.swift"]

  /// Words that a part of Sources/ must not have, except in some files.
  struct Confinement {
    let words: [String]
    let within: String
    let except: [String]
    var looksIntoStrings = false
    let advice: String
  }

  /// The files that add the routes of a feature to `API`.
  static let routeFiles = PackageFiles.swiftFiles.filter { file in
    file.path.hasSuffix("Routes.swift") && file.lines.contains { $0.text == "extension API {" }
  }.map(\.path)

  static let confinements =
    [
      Confinement(
        words: ["Task {", "Task(", "Task.detached"], within: "Sources/Agent/",
        except: ["/HTTPServer.swift"],
        advice: "a task needs an owner: a service, a task group or OwnedTasks"),
      Confinement(
        words: ["RunningNode", "SystemClock", "MonotonicClock", "Task.sleep"],
        within: "Sources/Agent/NodeServices/",
        except: ["/Services.swift", "/Services+Failover.swift"],
        advice: "a service gets what it reads, and a clock"),
      Confinement(
        words: ["SystemClock", "MonotonicClock", "Task.sleep", "Timestamp.now", "LocalMachine"],
        within: "Sources/Agent/Lifecycle/", except: [],
        advice: "an act reaches the time and the machine only through its access to the node"),
      Confinement(
        words: ["\"/v1/"], within: "Sources/", except: ["/API.swift"] + routeFiles,
        looksIntoStrings: true,
        advice: "routes are declared in API.swift, or in the one file of their feature"),
      Confinement(
        words: [#"== "on""#, #"!= "on""#, #"== "off""#, #"!= "off""#, #""on")"#],
        within: "Sources/",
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
        words: ["ChildProcess.start", "ChildProcess.spawn", "waitpid"], within: "Sources/Agent/",
        except: [],
        advice: "the agent runs programs through LocalMachine"),
      Confinement(
        words: [
          "FileSystem.names", "FileSystem.text", "try? PathReader.names",
          "try? FileManager.default.contentsOfDirectory",
        ], within: "Sources/",
        except: [
          // These use the names only for a message.
          "/DoctorProcesses.swift", "/DoctorFiles.swift", "/DataDirectory+Disks.swift",
          "/DatastoreMember+Damage.swift",
        ],
        advice: "what cannot be read is not empty: use PathReader, and handle its error"),
      Confinement(
        words: ["ProcFiles.text"], within: "Sources/",
        except: [
          // These use the text only for a message.
          "/DoctorProcesses.swift", "/DoctorFiles.swift", "/DoctorFactCollector.swift",
          "/FirewallFacts+Machine.swift", "/MemoryCgroup.swift", "/PodStarter.swift",
          // These have a default that loses no data.
          "/LowPriorityCommand.swift", "/ContainerRuntime.swift", "/PastServer.swift",
          "/PendingIntent.swift",
        ],
        advice: "what cannot be read is not missing: use ProcFiles.read, and handle its error"),
    ]
    + (features.map { "Sources/Agent/\($0)/" }
    + ["Volumes", "PodNetwork"].map { "Sources/Kubernetes/\($0)/" }
    + ["Sources/Node/ObjectArchive/"]).map {
      Confinement(
        words: ["ProcFiles.read", "NIOThreadPool"],
        within: $0, except: [],
        advice: "LocalMachine tells what is not there from what could not be read, in time")
    }

  /// The targets that each have one feature of the agent.
  static let features = targets.map(\.name).filter { $0.hasSuffix("Feature") }

  /// The targets that may read clocks and random numbers; the others get them from their callers.
  /// The two programs only measure how long a person waits.
  static let impureTargets: Set<String> = [
    "Platform", "NodeOptions", "AgentAPI", "WorkerProxy", "NodeServices", "NodeRuntime",
    "NodeCommands", "AgentServer", "Backup", "Simulator",
    "muster", "muster-sim",
  ]

  /// The targets that other packages can use. Only they have public declarations.
  static let libraries: Set<String> = ["Raft"]

  /// The targets that wrap C libraries, and the modules that they wrap.
  static let wrappers: [String: String] = ["LMDB": "CLMDB", "YAML": "CYAML", "Zlib": "CZlib"]

  /// The other files that may use pointers, and why they must.
  static let pointerFiles: [String: String] = [
    "Sources/Storage/EventLog/ChainHash.swift": "hashes millions of entries without copying them",
    "Sources/Storage/EventLog/LogWriter.swift": "starts a thread: pthread_create takes a pointer",
    "Sources/Core/Datastore/Bytes.swift": "compares and copies keys and values in one piece",
    "Sources/Storage/DatastoreStorage/RecordDirectories.swift":
      "files need system calls, which take pointers",
    "Sources/Storage/DatastoreStorage/RequestLog+Restore.swift":
      "files need system calls, which take pointers",
    "Sources/Network/Transport/Links/SideConnection.swift": "asks NIO for a channel's socket",
    "Sources/Agent/AgentServer/HTTP/DroppableConnections.swift": "extends the life of NIO's writer",
    "Sources/Kubernetes/Volumes/VolumeDirectories+Reading.swift":
      "a read that passes the cache needs an aligned buffer",
    "Sources/Platform/Platform/ServiceNotification.swift": "sockaddr_un has no other initialiser",
    "Sources/Network/Certificates/KubernetesCA+Derived.swift":
      "a key's bytes are only lent through a pointer",
    "Sources/Kubernetes/Volumes/Copying/DirectoryReader.swift": "reads gigabytes into one block",
    "Sources/Kubernetes/Volumes/Copying/DirectoryChange.swift": "lends that block",
    "Sources/Kubernetes/Volumes/Copying/DirectoryWriter.swift": "compares it page by page",
    "Sources/Kubernetes/Volumes/Copying/ChangeStream.swift": "passes it through stdio",
    "Sources/Kubernetes/Volumes/Copying/OpenDirectory.swift": "readdir(3) gives pointers",
    "Sources/Kubernetes/Volumes/Copying/CopyManifest.swift": "loads millions of numbers in a pause",
    "Sources/Node/ObjectArchive/AuditTrail.swift": "searches megabytes with memchr(3)",
    "Sources/Platform/Platform/RouteNotices.swift": "bind(2) takes a pointer",
    "Sources/Platform/Platform/DatagramSocket.swift": "bind(2) takes a pointer",
    "Sources/Kubernetes/PodNetwork/FloatingAddress.swift": "passes structures to the kernel",
    "Sources/Platform/Platform/Machine/OwnThread.swift": "pthread_create takes a pointer",
    "Sources/Platform/Platform/Machine/PathReader.swift": "readdir(3) returns a pointer",
    "Sources/Platform/Platform/FileSystem.swift": "write(2) takes a pointer",
    "Sources/Network/Proxy/Socket.swift": "the proxy's system calls take pointers",
    "Sources/Network/Proxy/ProxyReactor+Bytes.swift":
      "bytes between two sockets pass through one buffer, without a copy to an array",
    "Sources/Network/Proxy/ProxyReactor+Sessions.swift": "uses that buffer for the first bytes",
    "Sources/Network/Proxy/ProxySession.swift": "keeps the bytes that a socket did not accept",
    "Sources/Platform/Platform/LogOutput.swift":
      "writes a line to standard error in one system call",
    "Sources/Agent/Agent/Restart.swift":
      "passes a program's arguments as pointers",
    "Sources/Node/NodeOptions/ThisMachine.swift": "asks a socket for the default route's address",
    "Sources/Agent/AgentServer/HTTP/PendingConnections.swift":
      "only a pointer leads to the descriptor of a connection",
    "Sources/Node/NodeFiles/DataDirectory.swift":
      "locks and durable files need system calls, which take pointers",
  ]

  /// The files that may have 500 lines instead of 400, and why they are not split.
  static let longFiles: [String: String] = [:]
}
