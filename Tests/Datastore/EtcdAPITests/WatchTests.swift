import Basics
import Datastore
import DatastoreServer
import EtcdTestClient
import Testing

extension DatastoreAPI {
  /// `WatchAnswer.lines` tells in words what watches get.
  @Suite("Watches")
  struct WatchTests {
    @Test("A watch from an old revision gets every change in order, then new ones without a gap")
    func replay() async throws {
      try await withDatastore { datastore, client in
        try await writeMuch(client)
        async let changes: Void = writeSingly(client)
        // These begin while the last keys are written.
        var watches: [WatchCall] = []
        for number in 0..<3 {
          watches.append(try await WatchCall(datastore.socket, .create(from: 2)))
          #expect(try await watches[number].lines(1) == ["0 created"])
        }
        try await changes
        for watch in watches {
          var revisions: [Revision] = []
          while revisions.last != Self.lastRevision { revisions += try await watch.next().changes }
          let first: [Revision] = (2...26).flatMap { repeatElement($0, count: 100) }
          #expect(revisions == first + Array(27...Self.lastRevision))
        }
      }
    }

    /// The revision after `writeMuch` and `writeSingly`.
    private static let lastRevision: Revision = 126

    /// Makes more changes than are read from the store in one step: 100 in each revision up to 26.
    private func writeMuch(_ client: DatastoreClient) async throws {
      for _ in 0..<25 { try await client.putTogether((0..<100).map { "a\($0)" }) }
    }

    private func writeSingly(_ client: DatastoreClient) async throws {
      for _ in 0..<100 { try await client.put("b") }
    }

    @Test(
      "An update and a deletion come with the value before them, and a creation never does",
      arguments: [false, true])
    func previousValues(isLive: Bool) async throws {
      try await withDatastore { datastore, client in
        func change() async throws {
          for value in ["1", "2"] { try await client.put("a", value) }
          try await client.delete("a")
          try await client.put("a", "3")
        }
        if !isLive { try await change() }
        let watch = try await WatchCall(datastore.socket, .create("a", from: 2, withPrevious: true))
        #expect(try await watch.lines(1) == ["0 created"])
        if isLive { try await change() }
        #expect(
          try await watch.lines(4) == [
            "0 a=1 2/2/1", "0 a=2 2/3/2 after a=1 2/2/1", "0 a deleted 4 after a=2 2/3/2",
            "0 a=3 5/5/1",
          ])
      }
    }

    @Test("A watch from a future revision gets nothing earlier")
    func futureStart() async throws {
      try await withDatastore { datastore, client in
        let watch = try await WatchCall(datastore.socket, .create("a", from: 4))
        #expect(try await watch.lines(1) == ["0 created"])
        for value in ["2", "3", "4", "5"] { try await client.put("a", value) }
        #expect(try await watch.lines(2) == ["0 a=4 2/4/3", "0 a=5 2/5/4"])
      }
    }

    @Test("Cancelling ends one watch, once")
    func cancelled() async throws {
      try await withDatastore { datastore, client in
        let watch = try await WatchCall(datastore.socket, .create("a"), .create("a"))
        #expect(try await watch.lines(2) == ["0 created", "1 created"])
        watch.send(.cancel(0), .cancel(0))
        #expect(try await watch.lines(1) == ["0 cancelled"])
        try await client.put("a")
        #expect(try await watch.lines(1) == ["1 a= 2/2/1"])
        watch.send(.askForProgress)
        #expect(try await watch.lines(1) == ["-1 progress 2"])
      }
    }

    @Test(
      "A watch from before a compaction gets the compacted revision and its end, but no changes")
    func belowCompaction() async throws {
      try await withDatastore { datastore, client in
        for value in ["2", "3", "4", "5"] { try await client.put("a", value) }
        try await client.compact(4)
        let watch = try await WatchCall(datastore.socket, .create("a", from: 3))
        #expect(
          try await watch.lines(2) == [
            "0 created",
            "0 cancelled below 4: etcdserver: mvcc: required revision has been compacted",
          ])
        try await client.put("a")
        watch.send(.askForProgress)
        #expect(try await watch.lines(1) == ["-1 progress 6"])
      }
    }

    @Test(
      "A watch from the compacted revision gets its deletion, and later changes with the old value",
      arguments: [false, true])
    func atCompaction(isCleaned: Bool) async throws {
      try await withDatastore { datastore, client in
        try await client.put("a", "1")
        try await client.put("b", "1")
        try await client.delete("a")
        try await client.put("b", "2")
        try await client.compact(4)
        if isCleaned { try await datastore.flush() }
        let watch = try await WatchCall(datastore.socket, .create(from: 4, withPrevious: true))
        #expect(
          try await watch.lines(3) == [
            "0 created", "0 a deleted 4", "0 b=2 3/5/2 after b=1 3/3/1",
          ])
      }
    }

    @Test("A watch that resumes after an import of older objects ends as compacted")
    func afterImport() async throws {
      try await withDatastore { datastore, client in
        for value in ["2", "3"] { try await client.put("a", value) }
        var copy = LoadRequest(copy: 2)
        copy.isFirst = true
        copy.replacesKeys = true
        copy.revision = 1
        let loader = try await GRPCClient.connect(to: .socket(path: datastore.socket))
        _ = try await loader.call("/muster.Datastore/Load", copy.encoded())
        await loader.close()
        try await client.put("b")
        let watch = try await WatchCall(datastore.socket, .create(from: 4))
        #expect(try await watch.lines(2).last?.hasPrefix("0 cancelled below 5") == true)
      }
    }

    // MARK: Progress

    @Test("A progress notification never overtakes a change")
    func progressInOrder() async throws {
      try await withDatastore { datastore, client in
        try await writeMuch(client)
        async let changes: Void = writeSingly(client)
        let watch = try await WatchCall(datastore.socket, .create(from: 2), .askForProgress)
        var last: Revision = 1
        var notifications: Int = 0
        while last < Self.lastRevision || notifications == 0 {
          let answer = try await watch.next()
          last = try answer.changes.last ?? last
          guard answer.isProgress else { continue }
          notifications += 1
          #expect(answer.revision == last)
          watch.send(.askForProgress)
        }
        try await changes
      }
    }

    @Test("A progress notification tells nothing of changes that are applied, but not sent yet")
    func progressBeforePublishing() async throws {
      try await withDatastore { datastore, client in
        let service = try await datastore.secondService()
        let watch = try await WatchCall(service.socket, .create("a", withProgress: true))
        #expect(try await watch.lines(1) == ["0 created"])
        try await client.put("a")
        watch.send(.askForProgress)
        #expect(try await watch.lines(1) == ["-1 progress 1"])
        try await service.run { $0.tick(at: .zero + .seconds(600)) }
        #expect(try await watch.lines(1) == ["0 progress 1"])
        try await service.run { $0.publishChanges() }
        watch.send(.askForProgress)
        #expect(try await watch.lines(2) == ["0 a= 2/2/1", "-1 progress 2"])
      }
    }

    @Test("A failed read of the oldest change is reported, although the next read would succeed")
    func failedCatchUp() async throws {
      try await withDatastore { datastore, client in
        try await client.put("a")
        let (failures, report) = AsyncStream<String>.makeStream()
        let service = try await datastore.secondService {
          FailingBackend($0, readsOf: (Revision, Revision).self) { report.yield($0) }
        }
        let watch = try await WatchCall(service.socket, .create("a", from: 2))
        #expect(try await watch.lines(1) == ["0 created"])
        try await service.run { _ in report.finish() }
        #expect(await failures.first { _ in true } == "inputOutput")
      }
    }

    @Test("A watch without changes gets its progress request answered")
    func silentWatch() async throws {
      try await withDatastore { datastore, client in
        let watch = try await WatchCall(datastore.socket, .create("a"))
        #expect(try await watch.lines(1) == ["0 created"])
        try await client.put("b")
        watch.send(.askForProgress)
        #expect(try await watch.lines(1) == ["-1 progress 2"])
      }
    }

    @Test("A progress request is answered although a watch ends before it has caught up")
    func progressAfterEnd() async throws {
      try await withDatastore { datastore, client in
        for _ in 0..<3 { try await client.put("a") }
        let watch = try await WatchCall(
          datastore.socket, .create("a", from: 2), .askForProgress, .cancel(0))
        #expect(try await watch.lines(3) == ["0 created", "0 cancelled", "-1 progress 4"])
        try await client.compact(4)
        watch.send(.create("a", from: 2), .askForProgress)
        let lines = try await watch.lines(3)
        #expect(lines.map { $0.prefix(11) } == ["1 created", "1 cancelled", "-1 progress"])
      }
    }

    @Test("A watch that wants it gets the current revision at intervals, without asking")
    func regularProgress() async throws {
      try await withDatastore { datastore, client in
        let watch = try await WatchCall(
          datastore.socket, .create("a", withProgress: true), .create("a"))
        #expect(try await watch.lines(2) == ["0 created", "1 created"])
        for revision in 1...3 {
          datastore.clock.advance(by: .seconds(600))
          #expect(try await watch.lines(1) == ["0 progress \(revision)"])
          try await client.put("b")
        }
      }
    }
  }
}
