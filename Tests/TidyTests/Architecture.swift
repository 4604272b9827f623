/// The architecture of `Sources/README.md` as tables: which target may import what, and which files
/// are exceptions to a rule. A commit that needs more must change a table, where reviewers see it.
enum Architecture {
  private static let system: Set<String> = ["Darwin", "Glibc", "Musl", "Synchronization"]
  private static let foundation: Set<String> = ["Foundation", "FoundationEssentials"]

  static let allowedImports: [String: Set<String>] = [
    "Raft": [],
    "Membership": ["HashTreeCollections"],
    "Projections": ["Membership"],
    // Foundation only for `Data`, which generated code uses.
    "Schema": Set(["Membership", "Raft", "SwiftProtobuf", "Synchronization"]).union(foundation),
    "CLMDB": [],
    "CYAML": [],
    "CLinux": [],
    "LMDB": system.union(["CLMDB"]),
    "YAML": ["CYAML"],
    "Datastore": [],
    "Monitoring": [],
    "Replication": ["Datastore", "DequeModule", "Membership", "Projections", "Raft", "Schema"],
    "DatastoreStorage": system.union(["CLinux", "Datastore", "DequeModule", "LMDB", "Raft"]),
    "EtcdAPI": [
      "Datastore", "Monitoring", "NIOCore", "NIOHPACK", "NIOHTTP1", "NIOHTTP2", "NIOPosix",
      "NIOSSL", "Synchronization",
    ],
    "DatastoreCopy": system.union([
      "Crypto", "Datastore", "EtcdAPI", "LocalNode", "Membership", "NIOCore", "NIOSSL", "Transport",
    ]),
    "DatastoreNode": [
      "Datastore", "DatastoreStorage", "EtcdAPI", "Logging", "Monitoring", "NIOCore", "NIOPosix",
      "Raft", "Replication", "Synchronization",
    ],
    "EventLog": system.union(["Crypto", "LMDB", "Raft"]),
    "History": foundation.union([
      "Crypto", "Dispatch", "EventLog", "Membership", "Projections", "Raft", "Schema",
      "Synchronization",
    ]),
    "Transport": system.union(foundation).union([
      "CLinux", "Crypto", "NIOCore", "NIOExtras", "NIOPosix", "NIOSSL", "NIOTLS", "SwiftASN1",
      "X509",
    ]),
    "LocalNode": system.union(foundation).union([
      "AsyncHTTPClient", "CLinux", "DatastoreStorage", "EventLog", "History", "HummingbirdTLS",
      "Logging", "Membership", "NIOCore", "NIOFoundationEssentialsCompat", "NIOHTTP1", "NIOPosix",
      "NIOSSL", "Projections", "Raft", "Schema", "Transport", "UnixSignals", "YAML",
    ]),
    "WorkerProxy": system.union(foundation).union([
      "AsyncHTTPClient", "LocalNode", "Logging", "Membership", "NIOCore",
      "NIOFoundationEssentialsCompat", "NIOHTTP1", "NIOPosix", "NIOSSL", "Projections", "Transport",
      "UnixSignals", "YAML",
    ]),
    "Hooks": system.union(foundation).union([
      "CLinux", "Crypto", "EventLog", "History", "LocalNode", "Logging", "Membership", "NIOPosix",
      "Projections", "Replication", "Transport",
    ]),
    "Components": system.union(foundation).union([
      "AsyncHTTPClient", "CLinux", "Crypto", "LocalNode", "Logging", "Membership", "NIOCore",
      "NIOHTTP1", "NIOPosix", "NIOSSL", "Projections", "Transport", "YAML",
    ]),
    "KubernetesAPI": system.union(foundation).union([
      "History", "LocalNode", "Membership", "Projections",
    ]),
    "MicroK8s": system.union(foundation).union([
      "History", "LocalNode", "Membership",
    ]),
    "Doctor": system.union(foundation).union([
      "EventLog", "History", "Hooks", "LocalNode", "Membership", "NIOCore", "NIOHTTP1", "NIOPosix",
      "Projections", "Transport", "WorkerProxy", "YAML",
    ]),
    "Agent": system.union(foundation).union([
      "AsyncHTTPClient", "Components", "Crypto", "Datastore", "DatastoreNode", "DatastoreStorage",
      "EtcdAPI",
      "EventLog", "HTTPTypes", "History", "Hooks", "Hummingbird",
      "HummingbirdCore", "HummingbirdTLS", "KubernetesAPI", "LocalNode", "Logging", "Membership",
      "MicroK8s", "Monitoring", "NIOCore", "NIOFoundationEssentialsCompat", "NIOHTTP1",
      "NIOHTTPTypes", "NIOPosix", "NIOSSL", "Projections", "Raft", "Replication", "Schema",
      "ServiceLifecycle", "Transport", "UnixSignals", "WorkerProxy", "YAML",
    ]),
    "Backup": foundation.union([
      "Agent", "Crypto", "CryptoExtras", "Datastore", "DatastoreCopy", "EventLog", "History",
      "LocalNode", "Membership", "Transport",
    ]),
    "Linearizability": [],
    "Simulator": [
      "Datastore", "Linearizability",
      "EventLog", "Membership", "Projections", "Raft", "Replication", "Schema", "Synchronization",
    ],
    "muster": system.union(foundation).union([
      "Agent", "ArgumentParser", "Backup", "Components", "DatastoreCopy", "Doctor", "History",
      "LocalNode",
      "Membership", "Projections", "WorkerProxy",
    ]),
    "raft-example": ["Foundation", "Raft", "Synchronization"],
    "muster-sim": system.union(foundation).union(["Raft", "Simulator"]),
  ]

  /// The targets that may read clocks and random numbers; the others get them from their callers.
  /// The two programs only measure how long a person waits.
  static let impureTargets: Set<String> = [
    "LocalNode", "WorkerProxy", "Hooks", "Doctor", "Agent", "Backup", "Components", "Simulator",
    "muster",
    "muster-sim",
  ]

  /// The targets that other packages can use. Only they have public declarations.
  static let libraries: Set<String> = ["Raft"]

  /// The targets that wrap C libraries, and the modules that they wrap.
  static let wrappers: [String: String] = ["LMDB": "CLMDB", "YAML": "CYAML"]

  /// The other files that may use pointers, and why they must.
  static let pointerFiles: [String: String] = [
    "Sources/EventLog/ChainHash.swift": "hashes millions of entries without copying them",
    "Sources/EventLog/LogWriter.swift": "starts a thread: pthread_create takes a pointer",
    "Sources/Datastore/Bytes.swift": "compares and copies keys and values in one piece",
    "Sources/DatastoreStorage/Checksum.swift": "checks megabytes, eight bytes at a time",
    "Sources/DatastoreStorage/RecordFolders.swift": "files need system calls, which take pointers",
    "Sources/DatastoreStorage/RequestLog+Restore.swift":
      "files need system calls, which take pointers",
    "Sources/Transport/ServiceNotification.swift": "sockaddr_un has no other initialiser",
    "Sources/Transport/Identity/KubernetesAuthority+Derived.swift":
      "a key's bytes are only lent through a pointer",
    "Sources/Transport/Identity/PrivateFile.swift":
      "secrets need file modes and syncs that only system calls offer",
    "Sources/Transport/Proxy/Socket.swift": "the proxy's system calls take pointers",
    "Sources/Transport/Proxy/ProxyReactor+Bytes.swift":
      "bytes between two sockets pass through one buffer, without a copy to an array",
    "Sources/Transport/Proxy/ProxyReactor+Sessions.swift": "uses that buffer for the first bytes",
    "Sources/Transport/Proxy/ProxySession.swift": "keeps the bytes that a socket did not accept",
    "Sources/LocalNode/LogOutput.swift": "writes a line to standard error in one system call",
    "Sources/Agent/Daemon/Daemon+AddressChange.swift": "passes a program's arguments as pointers",
    "Sources/LocalNode/Options/ThisMachine.swift": "asks a socket for the default route's address",
    "Sources/Agent/HTTP/PendingConnections.swift":
      "only a pointer leads to the descriptor of a connection",
    "Sources/LocalNode/Files/DataDirectory.swift":
      "locks and durable files need system calls, which take pointers",
  ]

  /// The files that may have 500 lines instead of 400, and why they are not split.
  static let longFiles: [String: String] = [:]
}
