// The records that are not on the disk yet, or whose flush is not reported yet.

/// The newest records, in memory. The log of requests makes them durable; the disk gets them later,
/// many at once.
struct RecentRecords: Sendable {
  /// In the order of their ids.
  private(set) var records: [Record] = []
  /// The memory that the records take, about.
  private(set) var size = 0
  /// The keys of the records, sorted.
  private(set) var keys: [Key] = []
  /// The place of the newest record of each of `keys`.
  private var newest: [Int] = []

  mutating func append(_ record: Record) {
    let position = position(of: record.key)
    if position < keys.count, keys[position] == record.key {
      newest[position] = records.count
    } else {
      keys.insert(record.key, at: position)
      newest.insert(records.count, at: position)
    }
    records.append(record)
    size += record.size
  }

  /// Appends the deletions of keys that differ and are sorted. Each key here moves once at most.
  /// - Parameter first: The id of the first deletion. The others follow it.
  mutating func append(deletionsOf found: [Store.FoundKey], from first: RecordID) {
    guard let start = found.first.map({ position(of: $0.key) }) else { return }
    var end = start
    var merged: [Key] = []
    var places: [Int] = []
    merged.reserveCapacity(found.count)
    places.reserveCapacity(found.count)
    if found.count > records.count { records.reserveCapacity(2 * found.count) }
    var id = first
    for (key, pointer) in found {
      while end < keys.count, !key.precedes(keys[end]) {
        if keys[end] != key {
          merged.append(keys[end])
          places.append(newest[end])
        }
        end += 1
      }
      merged.append(key)
      places.append(records.count)
      let fields = RecordFields(id: id, created: 0, version: 0, lease: 0, previous: pointer.id)
      let deletion = Record(fields: fields, key: key, value: [])
      size += deletion.size
      records.append(deletion)
      id.part += 1
    }
    keys.replaceSubrange(start..<end, with: merged)
    newest.replaceSubrange(start..<end, with: places)
  }

  /// Removes the records up to and including `last`.
  mutating func removeAll(through last: RecordID) {
    let count = place(atOrAfter: RecordID(last.revision, last.part + 1))
    let kept = newest.indices.filter { newest[$0] >= count }
    keys = kept.map { keys[$0] }
    newest = kept.map { newest[$0] - count }
    records = Array(records[count...])
    size = records.reduce(0) { $0 + $1.size }
  }

  func newest(of key: Key) -> Record? {
    let position = position(of: key)
    return position < keys.count && keys[position] == key ? records[newest[position]] : nil
  }

  /// Returns whether records from `id` on are here, and none before it.
  func holds(_ id: RecordID) -> Bool { records.first.map { $0.id <= id } ?? false }

  func record(at id: RecordID) -> Record? {
    let place = place(atOrAfter: id)
    return place < records.count && records[place].id == id ? records[place] : nil
  }

  /// Returns the place of the first record from `id` on.
  func place(atOrAfter id: RecordID) -> Int {
    var low = 0
    var high = records.count
    while low < high {
      let middle = (low + high) / 2
      if records[middle].id < id { low = middle + 1 } else { high = middle }
    }
    return low
  }

  /// Returns the position in `keys` of the first key that does not come before `key`.
  func position(of key: Key) -> Int {
    var low = 0
    var high = keys.count
    while low < high {
      let middle = (low + high) / 2
      if keys[middle].precedes(key) { low = middle + 1 } else { high = middle }
    }
    return low
  }
}
