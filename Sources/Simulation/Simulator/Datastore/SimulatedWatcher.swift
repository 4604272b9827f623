// A client that lists all objects once and then follows their changes, as Kubernetes's clients do.
// It resumes on any node.

import Datastore
import Raft
import Replication

final class SimulatedWatcher {
  private unowned let world: DatastoreWorld
  private var dice: SplitMix64
  /// The revision of each key, as of `revision`.
  private var cache: [Key: Revision] = [:]
  /// Nil until it has listed.
  private var revision: Revision?

  init(_ world: DatastoreWorld) {
    self.world = world
    dice = SplitMix64(seed: world.seed, stream: 7)
    actLater()
  }

  private func actLater() {
    world.after(dice.time(upTo: second)) { [unowned self] in
      guard world.faultsGoOn else { return }
      actLater()
      guard let node = dice.pick(world.nodes.filter { $0.replica != nil && !$0.isOdd }),
        let store = node.replica?.store
      else { return }
      do { try follow(store) } catch { world.fail("a watch cannot be served: \(error)") }
    }
  }

  private func follow(_ store: Store) throws {
    // A node that lags has nothing to send yet.
    guard store.revision > revision ?? 0 else { return }
    if let seen = revision, seen + 1 >= store.compacted {
      var next = RecordID(seen + 1)
      try store.forEachRecord(from: next) { fields, key, _ in
        if fields.id != next, fields.id != RecordID(next.revision + 1) || next.part == 0 {
          world.fail("a watch gets \(fields.id) instead of \(next)")
        }
        next = RecordID(fields.id.revision, fields.id.part + 1)
        cache[key.array] = fields.isDeletion ? nil : fields.id.revision
        world.count("watch events")
        return true
      }
    } else {
      cache = [:]
      _ = try store.forEachReadable { cache[$0.key] = $0.id.revision }
    }
    revision = store.revision
    if cache != world.history.values(at: store.revision).mapValues(\.revision) {
      world.fail("a watcher has other objects at revision \(store.revision)")
    }
  }
}
