// The facts that the doctor reads from the file system. It opens only the files that it must.

import FoundationEssentials
import Glibc
import NodeKit
import Platform
import Transport

enum DoctorFiles {
  /// Returns the properties of a file or directory; nil if there is none. Symbolic links are not
  /// followed.
  static func file(_ path: String, named name: String) -> DoctorFacts.File? {
    guard let info = FileStatus(path) else { return nil }
    let kind: DoctorFacts.File.Kind =
      switch info.kind {
      case .file: .file
      case .directory: .directory
      case .socket: .socket
      case .link, .other: .other
      }
    return DoctorFacts.File(
      path: name, kind: kind, mode: info.mode, owner: info.owner, size: Int(info.size))
  }

  /// Returns everything below a directory. It reads no further directory after 10,000 names.
  static func tree(_ root: String) -> [DoctorFacts.File] {
    var found: [DoctorFacts.File] = []
    var pending = [""]
    while let parent = pending.popLast(), found.count < 10_000 {
      let parentPath = parent.isEmpty ? root : "\(root)/\(parent)"
      // A directory that this user may not list appears without its content.
      let names = (try? FileManager.default.contentsOfDirectory(atPath: parentPath)) ?? []
      for name in names.sorted() {
        let path = parent.isEmpty ? name : "\(parent)/\(name)"
        guard let file = file("\(root)/\(path)", named: path) else { continue }
        found.append(file)
        if file.kind == .directory { pending.append(path) }
      }
    }
    return found
  }

  /// Returns the properties of the file system that holds the path.
  static func filesystem(_ path: String) -> DoctorFacts.Filesystem? {
    var info = statvfs()
    guard statvfs(path, &info) == 0 else { return nil }
    func bytes(_ blocks: UInt) -> Int {
      Int(clamping: blocks.multipliedReportingOverflow(by: info.f_frsize).partialValue)
    }
    let mounts = ProcFiles.text("/proc/self/mounts") ?? ""
    let resolved = realpath(path, nil)
    defer { free(resolved) }
    return DoctorFacts.Filesystem(
      type: type(of: resolved.map { String(cString: $0) } ?? path, mounts: mounts) ?? "unknown",
      isReadOnly: info.f_flag & UInt(ST_RDONLY) != 0, free: bytes(info.f_bavail),
      total: bytes(info.f_blocks), freeInodes: Int(clamping: info.f_favail),
      totalInodes: Int(clamping: info.f_files))
  }

  /// Returns the file system type of the mount that holds a path. Lines of `mounts` look like
  /// `/dev/sda1 / ext4 rw,relatime 0 0`.
  static func type(of path: String, mounts: String) -> String? {
    var best: (length: Int, type: String)?
    for line in mounts.split(separator: "\n") {
      let words = line.split(separator: " ")
      guard words.count > 2 else { continue }
      let point = words[1].replacing("\\040", with: " ")
      let isAbove = point == "/" || path == point || path.hasPrefix("\(point)/")
      guard isAbove, point.count >= best?.length ?? 0 else { continue }
      best = (point.count, String(words[2]))
    }
    return best?.type
  }

  /// Reads the Kubernetes CA and the kubeconfig.
  static func kubernetes(_ directory: DataDirectory) -> DoctorFacts.KubernetesFacts {
    var found = DoctorFacts.KubernetesFacts(ca: .absent, client: .absent)
    let texts: (certificate: String, key: String?)?
    do {
      texts = try KubernetesFiles(directory).caPEM()
    } catch {
      found.caProblem = "\(error)"
      return found
    }
    if let texts {
      found.ca = dates(texts.certificate, directory.kubernetes + "/ca.crt")
      do {
        if texts.key != nil { _ = try KubernetesCA.load(from: directory.kubernetes) }
      } catch {
        found.caProblem = "\(error)"
      }
    }
    readKubeconfig(directory, texts?.certificate, &found)
    return found
  }

  private static func readKubeconfig(
    _ directory: DataDirectory, _ ca: String?, _ found: inout DoctorFacts.KubernetesFacts
  ) {
    do {
      guard let bytes = try directory.read(directory.kubeconfig) else { return }
      let root = try YAMLDocument(bytes).root
      let cluster = root?["clusters"]?.list?.first?["cluster"]
      let user = root?["users"]?.list?.first?["user"]
      // A worker's kubeconfig has the path of the node's certificate, not the certificate.
      let file = try user?["client-certificate"]?.text.flatMap { try directory.read($0) }
      let client =
        pem(user?["client-certificate-data"]) ?? file.map { String(decoding: $0, as: UTF8.self) }
      guard let client else {
        found.client = .unusable("\(directory.kubeconfig) holds no client certificate")
        return
      }
      found.client = dates(client, directory.kubeconfig)
      if let ca {
        found.trustsCA = pem(cluster?["certificate-authority-data"]) == ca
      }
    } catch {
      found.client = .unusable("\(directory.kubeconfig) cannot be read: \(error)")
    }
  }

  private static func pem(_ node: YAMLNode?) -> String? {
    node?.text.flatMap { Data(base64Encoded: $0) }.map { String(decoding: $0, as: UTF8.self) }
  }

  private static func dates(
    _ text: String, _ path: String
  ) -> ReadResult<DoctorFacts.KubernetesFacts.CertificateValidity> {
    do {
      let (from, until) = try CertificateDates.validity(ofPEM: text)
      return .value(.init(from: from, until: until))
    } catch {
      return .unusable("\(path) has no readable certificate")
    }
  }
}
