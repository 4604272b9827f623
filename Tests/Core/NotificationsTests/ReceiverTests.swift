import Basics
import Notifications
import PlainText
import Testing

@Suite("Receivers, and what they get")
struct ReceiverTests {
  private let now = Timestamp(seconds: 1_800_001_000)

  private func request(_ news: OwnerMessage.News, to url: String) throws -> ReceiverRequest {
    let message = OwnerMessage(news, cluster: "c", sender: "n1")
    return ReceiverRequest(message, to: try #require(ReceiverURL(url)), at: now)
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
    var incident = IncidentNews.sample(10)
    incident.cause = "a\"\r\nurl = \"x\" {{.id}} \u{1b}[2J\0 " + String(repeating: "é", count: 5000)
    incident.impact = incident.cause
    incident.fix = incident.cause
    let odd = try request(.began(incident), to: "http://h/t")
    let plain = try request(.began(.sample(10)), to: "http://h/t")
    #expect(odd.headers == plain.headers)
    let options = odd.curlConfiguration.split(whereSeparator: \.isNewline)
    #expect(options.count == odd.headers.count + 2)
    let body = try #require(odd.body)
    #expect(isPrintable(body["title"].text) && body["title"].text.contains("{{.id}}"))
    let lines = body["message"].text.split(separator: "\n").map(String.init)
    #expect(lines.count == 5 && lines.allSatisfy(isPrintable))
    #expect(body["message"].text.utf8.count < 4096)
  }

  @Test("Alertmanager gets one alert that fires, and is resolved; a past incident fires, too")
  func alertmanager() throws {
    let ended = IncidentNews.sample(10, lasting: 90, endIndex: 20)
    let alerts = try [.began(.sample(10)), .ended(ended), .passed(ended)].map { news in
      try #require(try request(news, to: "http://h:9093/am/api/v2/alerts").body?.elements.first)
    }
    #expect(alerts.allSatisfy { $0["labels"] == alerts[0]["labels"] })
    #expect(alerts[0]["labels"]["incident"].text == "10")
    #expect(alerts.map { $0["endsAt"].text > now.rfc3339 } == [true, false, true])
  }

  @Test("No message gives a lower bound of the beginning as a fact")
  func unknownBeginning() throws {
    var open = IncidentNews.sample(10)
    var ended = IncidentNews.sample(10, lasting: 90, endIndex: 20)
    open.isBeginningExact = false
    ended.isBeginningExact = false
    let bound = open.began.rfc3339
    for news: OwnerMessage.News in [.began(open), .ended(ended), .passed(ended)] {
      let text = OwnerMessage(news, cluster: "c", sender: "n1").text
      #expect(text.contains("an unknown time after \(bound)") && !text.contains("90s"))
      let alert = try request(news, to: "http://h/api/v2/alerts").body?.elements.first
      #expect(try #require(alert)["startsAt"].text > bound)
    }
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
