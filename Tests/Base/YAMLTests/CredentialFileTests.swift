import Platform
import Testing

@Suite struct CredentialFileTests {
  @Test(
    "A value in single quotes is read and stored exactly",
    arguments: [
      "a\u{a0}b", "a\u{2011}b", "a\u{200b}b", "a\u{2028}b", "open #1", "one ;two", " a ",
      "correct horse=battery", #"p\$w"#, "${HOME}", #"a" #b"#, "“a”",
    ])
  func exact(value: String) throws {
    let variables = try CredentialFile.variables(in: Array("KEY='\(value)'\n".utf8))
    #expect(variables.map(\.value) == [value])
    #expect(try CredentialFile.value(in: Array("'\(value)'\n".utf8), like: "") == value)
    let stored = StoredVariables.file(of: ["KEY": value], comment: "salt")
    #expect(try StoredVariables.read(stored) == ["KEY": value])
  }

  @Test("Variables that release 0.7.0 has stored keep their values")
  func stored() throws {
    let file = #"""
      # 0123
      A="p\$w"
      B="it's "x"y"
      C='a" #b'
      D="${HOME} #1"

      """#
    let values = ["A": #"p\$w"#, "B": #"it's "x"y"#, "C": #"a" #b"#, "D": "${HOME} #1"]
    #expect(try StoredVariables.read(Array(file.utf8)) == values)
    #expect(throws: TextError.self) { try StoredVariables.read(Array("# 0123\nA=bare\n".utf8)) }
  }
}
