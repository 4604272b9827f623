import Basics
import Membership
import Rules
import Testing

@Suite("Receivers, and what they get")
struct ReceiverTests {
  private let now = Timestamp(seconds: 1_800_001_000)

  private func request(_ news: OwnerMessage.News, to url: String) throws -> ReceiverRequest {
    let message = OwnerMessage(news, cluster: "c", name: "home", sender: "n1", at: now)
    return ReceiverRequest(message, to: try #require(ReceiverURL(url)))
  }

  private func alarm(_ concerns: Concern...) -> OwnerMessage.News {
    OwnerMessage.News(.open, new: concerns, open: concerns)
  }

  @Test(
    "Only one plain URL with http or https is taken",
    arguments: [
      "", "ntfy.example/t", "file:///etc/shadow", "https://", "https:///t", "https://me@/t",
      "https://h/a b", "https://h/é", "https://h/a\nhttps://h/b",
    ])
  func refusal(text: String) { #expect(ReceiverURL(file: text) == nil) }

  @Test("The cluster's file has the URL, and a salt")
  func file() throws {
    let url = try #require(ReceiverURL(file: "# mine\r\n https://h/t?a=b#c \r\n"))
    #expect(url.secret == "https://h/t?a=b#c")
    #expect(ReceiverURL(file: String(decoding: url.file(salt: [1]), as: UTF8.self)) == url)
    #expect(url.file(salt: [1]) != url.file(salt: [2]))
  }

  @Test("No part of a URL stays in a text about it")
  func hiding() throws {
    let url = try #require(ReceiverURL("https://anna:tk_pass@ntfy.example:8443/topic1?auth=abcdef"))
    #expect(
      url.hidden(in: "no POST ntfy.example/topic1?auth=abcdef for tk_pass")
        == "no POST ***/***?***=*** for ***")
  }

  @Test("A name stays text: it is in no header, adds no line, and is cut to what ntfy takes")
  func names() throws {
    var concern = Concern.sample(10)
    concern.trouble.cause =
      "a\"\r\nurl = \"x\" {{.id}} <!channel> \u{1b}[2J\0 " + String(repeating: "é", count: 5000)
    concern.trouble.fix = concern.trouble.cause
    var news = alarm(concern, concern, concern)
    news.open += (11...30).map { .sample($0) }
    news.incidents = (40...99).map { .sample($0, endIndex: 100) }
    let odd = try request(news, to: "http://h/t")
    let plain = try request(alarm(.sample(10)), to: "http://h/t")
    #expect(odd.headers == plain.headers)
    let options = odd.curlConfiguration.split(whereSeparator: \.isNewline)
    #expect(options.count == odd.headers.count + 2)
    let body = try #require(odd.body)
    #expect(isPrintable(body["title"].text) && body["title"].text.contains("{{.id}}"))
    let lines = body["message"].text.split(separator: "\n").map(String.init)
    #expect(lines.count == 8 && lines.allSatisfy(isPrintable))
    #expect(body["text"].text.utf8.count < 4096 && !body["text"].text.contains("<!"))
    #expect(body["content"].text.unicodeScalars.count <= 2000)
  }

  @Test("The title of an outage names the server that is lost")
  func lostServer() throws {
    let api = Trouble(.init(Trouble.api, of: "cluster"), cause: "none is ready", since: now)
    let server = Trouble(.init(Trouble.server, of: "n1"), cause: "n1 is out of contact", since: now)
    let news = alarm(Concern(api, at: 10, impact: .api), Concern(server, at: 11, impact: .server))
    #expect(
      try request(news, to: "http://h/t").body?["title"].text
        == "home: no Kubernetes API: none is ready; n1 is out of contact")
  }

  @Test("A title has the name, the impact and the cause without a log line; an outage is urgent")
  func title() throws {
    var concern = Concern.sample(10, impact: .api)
    concern.trouble.cause = "kube-apiserver on n1: E0105 writers.go:123] Unhandled Error"
    var news = alarm(concern)
    news.starved = ["n1"]
    let outage = try request(news, to: "http://h/t")
    #expect(
      outage.body?["title"].text
        == "home: no Kubernetes API: kube-apiserver on n1; the processors of n1 are starved")
    #expect(outage.body?["message"].text.contains("Unhandled Error") == true)
    #expect(outage.headers.contains("X-Priority: urgent"))
    #expect(try request(alarm(.sample(10)), to: "http://h/t").headers.contains("X-Priority: high"))
    #expect(ProcessorPressure.isStarved("some avg10=1.00 avg60=91.50\nfull avg60=0.00"))
    #expect(!ProcessorPressure.isStarved("some avg10=99.00 avg60=12.00"))
  }

  @Test("Alertmanager's alerts follow the set, and a missed incident fires, too")
  func alertmanager() throws {
    var firing: Set<String> = []
    func send(_ news: OwnerMessage.News) throws -> Set<String> {
      let body = try request(news, to: "http://h:9093/am/api/v2/alerts").body
      for alert in try #require(body).elements {
        let labels = alert["labels"]
        let name = "\(labels["alertname"].text) \(labels["severity"].text)"
        if alert["endsAt"].text > now.rfc3339 { firing.insert(name) } else { firing.remove(name) }
      }
      return firing
    }
    let lack = Concern.sample(0, impact: .quorum)
    #expect(try send(.init(.noQuorum, new: [lack], open: [lack])) == ["MusterNoQuorum critical"])
    #expect(try send(alarm(.sample(10))) == ["MusterIncident warning"])
    #expect(try send(alarm(.sample(10, impact: .writes))) == ["MusterIncident critical"])
    var end = OwnerMessage.News(.ended)
    end.incidents = [.sample(10, endIndex: 20)]
    #expect(try send(end).isEmpty)
    end.missed = [10]
    #expect(try send(end).count == 1)
  }

  @Test("No message gives an upper bound of a duration as a fact")
  func unknownBeginning() throws {
    var news = OwnerMessage.News(.ended)
    news.incidents = [.sample(10, endIndex: 20)]
    news.incidents[0].isBeginningExact = false
    #expect(try request(news, to: "http://h/t").body?["message"].text.contains("up to") == true)
  }

  @Test("Only a final status of 2xx counts as delivered")
  func answers() throws {
    #expect(ReceiverAnswer("HTTP/1.1 100 Continue\r\n\r\n") == nil)
    #expect(try #require(ReceiverAnswer("noise\nHTTP/2 204 \r\n\r\n")).problem == nil)
    #expect(ReceiverAnswer("HTTP/1.1 301 Moved\r\n\r\nHTTP/1.1 200 OK")?.problem != nil)
    let busy = ReceiverAnswer("HTTP/1.1 429 No\r\nRetry-After: 99999\r\n\r\nslow\ndown")
    #expect(busy?.retryAfter == .seconds(900) && busy?.body == "slow down")
  }
}
