// The history page in a real browser, as a file and live. Skipped if Chromium is not installed.

import Foundation
import Testing

extension Program {
  @Suite(
    "The history page in a browser",
    .enabled(if: Browser.executable != nil, "Chromium is not installed"))
  struct BrowserTests {
    private func withBrowser(_ sandbox: Sandbox, _ body: (Browser) async throws -> Void)
      async throws
    {
      let browser = try Browser(in: sandbox.directory)
      defer { browser.end() }
      try await body(browser)
      #expect(browser.problems.isEmpty)
    }

    @Test("The page's file works by slider and keyboard, sends no requests and escapes texts")
    func file() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(2)
        let worker = try await sandbox.startNode("w1")
        try await nodes[0].admit(worker, worker: true)
        let evil = "<img src=x onerror=alert(1)></script><script>alert(2)</script>"
        try await nodes[0].succeed("remove-node", "w1", "--force", "--reason", evil)
        let file = sandbox.directory.appendingPathComponent("page.html").path
        try await nodes[0].succeed("timeline", file)
        let events = try await nodes[0].events()
        let removed = try #require(events.last { $0.type == "node.removed" })
        try await withBrowser(sandbox) { browser in
          try await browser.open("file://\(file)#\(removed.index)")
          #expect(try browser.evaluate("by('effect').textContent").contains(evil))
          #expect(try browser.evaluate("by('events').textContent").contains(evil))
          #expect(try browser.evaluate("document.images.length") == "0")
          #expect(try browser.evaluate("by('type').textContent") == "node.removed")
          // Each view names a command that prints the same.
          for id in ["ha", "nodes", "provider", "show", "lanes", "events"] {
            let commandText = "by('\(id)Command').querySelector('code').textContent"
            #expect(try browser.evaluate(commandText).hasPrefix("muster "), "\(id)")
          }
          let command = try browser.evaluate("by('haCommand').textContent")
          #expect(command.contains("status --at \(removed.index) --data-dir \(nodes[0].data)"))
          let status = try await nodes[0].succeed("status", "--at", "\(removed.index)")
          for line in try browser.evaluate("by('ha').textContent").split(separator: "\n") {
            #expect(status.contains("\n\(line)\n"))
          }
          try self.checkKeyboard(browser, last: try #require(events.last).index)
          try self.checkPictures(browser)
          #expect(browser.requests.allSatisfy { $0.hasPrefix("file://\(file)") })
        }
      }
    }

    /// Continues the history with an outage of 95 s, a year later, and a node with a long name.
    private func checkPictures(_ browser: Browser) throws {
      let legend = "by('legend').textContent"
      #expect(try browser.evaluate(legend).contains("removed by force"))
      #expect(try !browser.evaluate(legend).contains("suspected"))
      let seconds = try browser.evaluate(
        """
        (() => {
          const t = timeOf(last()) + 3e10, name = 'rack' + 'x'.repeat(50) + '-07';
          take({ i: last() + 1, t, n: [['id', name, 'v', '']] });
          take({ i: last() + 1, t: t + 95e3, g: [t, false] });
          by('span').value = 600; paint(); show(last()); recordedVerdict();
          return Math.round(clock.querySelector('.gap').getBBox().width / scale.width * 600);
        })()
        """)
      #expect(seconds == "95")
      #expect(try browser.evaluate(legend).contains("suspected"))
      #expect(try browser.evaluate("/rackx*…x*-07/.test(svg.textContent)") == "true")
      #expect(try browser.evaluate("by('verdict').textContent").hasSuffix("x-07 is missing."))
      // A worker's incident costs no voter, and yet the headline must not be green.
      let states = try browser.evaluate(
        """
        [[], [{ id: 7, from: 0, to: null, cause: 'w1 did not respond', down: [] }]].map(open => {
          incidents = open;
          verdict('Now', 1, { canLose: 1, quorumHeld: true, missing: [] }, 'no node is missing');
          return by('verdict').dataset.state;
        }).join()
        """)
      #expect(states == "safe,thin")
      #expect(
        try browser.evaluate("by('verdict').textContent")
          == "Incident 7 is open: w1 did not respond. Now the cluster can lose 1 voter.")
      let lanes = try browser.evaluate(
        """
        (() => {
          incidents[0].down = [{ node: story.nodes[0].id, from: timeOf(last() - 1), to: null }];
          paint();
          return [svg, clock].map(picture => picture.querySelectorAll('.dead').length).join();
        })()
        """)
      #expect(lanes == "1,1", "a dead node is drawn as dead")
      #expect(try browser.evaluate("document.querySelector('main section').id") == "trouble")
    }

    @Test("The live page's first sentence follows losses that the log cannot record")
    func verdict() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let link = try await nodes[0].succeed("ui").trimmingCharacters(in: .whitespacesAndNewlines)
        try await withBrowser(sandbox) { browser in
          func wait(for state: String, _ end: String) async throws {
            try await eventually("the page says: \(end)") {
              try browser.evaluate("by('verdict').dataset.state") == state
                && browser.evaluate("by('verdict').textContent").hasSuffix(end)
            }
          }
          try await browser.open(link)
          try await wait(for: "safe", "can lose 1 voter; no node is missing.")
          #expect(try browser.evaluate("by('backup').textContent") == "newest backup: none")
          try await nodes[0].putObject("/first", "1")
          try await nodes[0].succeed("status", "--wait-available", "--timeout", "40s")
          nodes[2].kill()
          try await wait(for: "thin", "cannot lose a voter; n3 is missing.")
          nodes[1].kill()
          try await wait(for: "lost", "n2 and n3 are missing.")
          try await eventually("the page begins with the datastore, and gives advice") {
            try browser.evaluate("by('verdict').textContent").hasPrefix("The datastore has no")
              && browser.evaluate("by('advice').textContent").contains("muster recover")
          }
        }
      }
    }

    private func checkKeyboard(_ browser: Browser, last: UInt64) throws {
      func current() throws -> String { try browser.evaluate("current") }
      _ = try browser.evaluate("by('slider').focus()")
      try browser.press("Home", code: 36)
      #expect(try current() == "1")
      #expect(try browser.evaluate("by('type').textContent") == "cluster.formed")
      #expect(try browser.evaluate("by('nodes').rows.length") == "1")
      #expect(
        try browser.evaluate("by('events').querySelector('[aria-current]').cells[0].textContent")
          == "1")
      try browser.press("ArrowRight", code: 39)
      #expect(try current() == "2")
      try browser.press("PageUp", code: 33)
      #expect(try current() == "\(min(12, last))")
      try browser.press("PageDown", code: 34)
      #expect(try current() == "\(max(1, min(12, last) - 10))")
      try browser.press("End", code: 35)
      #expect(try current() == "\(last)")
      let valueText = try browser.evaluate("by('slider').getAttribute('aria-valuetext')")
      #expect(valueText.hasPrefix("event \(last) of \(last), "))
      try browser.press("/", code: 191)
      #expect(try browser.evaluate("document.activeElement.id") == "filter")
      try browser.call("Input.insertText", ["text": "node.joined"])
      let kinds = "new Set([...by('events').rows].map(row => row.cells[3].textContent))"
      #expect(try browser.evaluate("[...\(kinds)]") == "node.joined")
      let command = try browser.evaluate("by('eventsCommand').querySelector('code').textContent")
      #expect(command.hasSuffix(" | grep -iF -- 'node.joined'"))
      try browser.press("Escape", code: 27)
      #expect(try browser.evaluate("by('events').rows.length") == "\(last)")
    }

    @Test("Changes of objects stand among the events, as text, and Secrets are in no page")
    func objects() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1", running: "1.34.0")
        try await node.readyComponents()
        try await node.putObject("/first", "1")
        _ = try await node.changes()
        let evil = "<img src=x onerror=alert(1)>@RECORDS@<!--<script>"
        try await node.putConfigMap(evil)
        try await node.putConfigMap("swordfish", of: "secrets")
        try await node.succeed("set", "probes=off", "history=1d,1GiB")
        let link = try await node.succeed("ui").trimmingCharacters(in: .whitespacesAndNewlines)
        let file = sandbox.directory.appendingPathComponent("page.html").path
        try await withBrowser(sandbox) { browser in
          func hasRows() throws -> Bool {
            let kinds = try browser.evaluate(
              "[...by('events').rows].map(r => r.cells[3].textContent)")
            return kinds.contains(/settings.recorded.*object created,rollout.begun.*object changed/)
          }
          try await browser.open(link)
          try await node.putConfigMap(evil, 1)
          try await eventually("the live page has both changes") { try hasRows() }
          try await node.succeed("timeline", file)
          #expect(try !String(contentsOfFile: file, encoding: .utf8).contains("swordfish"))
          try await browser.open("file://\(file)")
          #expect(try hasRows())
          #expect(try browser.evaluate("by('events').textContent").contains(evil))
          #expect(try browser.evaluate("document.images.length") == "0")
          #expect(try browser.evaluate("clock.querySelectorAll('.change').length") == "1")
        }
      }
    }

    @Test("Two nodes with one name are told apart, and each is shown only while it is a member")
    func namesakes() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(2)
        try await nodes[1].succeed("leave")
        try await nodes[0].admit(nodes[1])
        let file = sandbox.directory.appendingPathComponent("page.html").path
        try await nodes[0].succeed("timeline", file)
        let events = try await nodes[0].events()
        let left = try #require(events.last { $0.type == "node.left" }).index
        let again = try #require(events.last { $0.type == "node.joined" }).index
        try await withBrowser(sandbox) { browser in
          func lines(_ script: String) throws -> [String] {
            try browser.evaluate("\(script).join('\\n')").split(separator: "\n").map(String.init)
          }
          let ids = "story.nodes.filter(n => n.name === 'n2').map(n => n.id)"
          let rows = "[...by('nodes').rows].map(row => row.cells[0].textContent)"
          try await browser.open("file://\(file)#\(left)")
          let namesakes = try lines(ids).map { "n2 \($0.prefix(4))" }
          try #require(Set(namesakes).count == 2)
          #expect(try lines(rows) == ["n1", namesakes[0]])
          #expect(
            try lines("[...svg.querySelectorAll('text > title')].map(t => t.textContent)")
              == ["can lose", "n1"] + namesakes)
          let lanes =
            "[...svg.querySelectorAll('.rule')]"
            + ".filter(l => l.getAttribute('y1') === l.getAttribute('y2'))"
            + ".map(l => Math.abs(l.getAttribute('x2') - x(\(again))) < 1)"
          #expect(try lines(lanes) == ["false", "true", "false"])
          #expect(try browser.evaluate("by('omitted').hidden") == "true")
          _ = try browser.evaluate("show(\(again))")
          #expect(try lines(rows) == ["n1", namesakes[1]])
          let part = sandbox.directory.appendingPathComponent("part.html").path
          try await nodes[0].succeed("timeline", "--range", "2..\(left)", part)
          try await browser.open("file://\(part)")
          let omitted = try browser.evaluate("by('omitted').textContent")
          #expect(omitted.hasPrefix("1 earlier event (1) and "), "\(omitted)")
          let reason = " are not on this page, which was made of 2..\(left). "
          #expect(omitted.contains(reason), "\(omitted)")
        }
      }
    }

    @Test("A link opens the live page once; new events appear, also after the agent restarts")
    func live() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let link = try await node.succeed("ui").trimmingCharacters(in: .whitespacesAndNewlines)
        try await withBrowser(sandbox) { browser in
          try await browser.open(link)
          let secret = try #require(link.split(separator: "=").last)
          #expect(try !browser.evaluate("location.href + document.cookie").contains(secret))
          try await eventually("the page is live") {
            try browser.evaluate("by('live').textContent") == "live from n1, leader n1"
          }
          let before = try await node.status().index
          try await node.succeed("add-node")
          try await eventually("the new event is shown") {
            try browser.evaluate("last()") == "\(before + 1)"
              && browser.evaluate("by('type').textContent") == "token.issued"
          }
          // The session ends with the agent. Once there is a new one the open page continues.
          #expect(try await node.stop() == 0)
          try await node.start()
          try await node.succeed("add-node")
          try await eventually("the page shows that it is disconnected") {
            try browser.evaluate("by('live').dataset.state") == "lost"
              && browser.evaluate("by('verdict').dataset.state") == "unknown"
          }
          let next = try await node.succeed("ui").trimmingCharacters(in: .whitespacesAndNewlines)
          try browser.openInNewTab(next)
          let events = try await node.events()
          try await eventually("all events are shown") {
            try browser.evaluate("last()") == "\(events.count)"
          }
          #expect(
            try browser.evaluate("story.events.map(e => e.i + ' ' + e.y).join()")
              == events.map { "\($0.index) \($0.type)" }.joined(separator: ","))
          #expect(!node.log.contains(secret))
          // The browser reports the refused stream. There must be no other problem.
          browser.problems.removeAll { $0.contains("403") || $0.contains("ERR_CONNECTION") }
        }
      }
    }
  }
}
