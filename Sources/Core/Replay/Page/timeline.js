// The page's script. Events are a list without gaps. What changes with them, such as a node's role, is a list of
// runs, each valid from its index to that of the next. Text is only ever set as text, so that no name and no
// reason can become markup.

"use strict";
const by = id => document.getElementById(id);
const about = JSON.parse(by("about").textContent);
const story = { low: 0, events: [], nodes: [], ha: [], servers: [] };
const nodesByID = new Map();
const last = () => story.low + story.events.length - 1;

// A run is [index, ...values]; a new one begins only where a value changes.
function extend(runs, run) {
  const before = runs.at(-1);
  if (!before || run.some((value, k) => k > 0 && value !== before[k])) runs.push(run);
}
function runAt(runs, index) {
  let low = 0, high = runs.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (runs[middle][0] <= index) low = middle + 1; else high = middle;
  }
  return runs[low - 1];
}

// Adds a record. Known ones are ignored; after a gap the page starts again.
function take(record) {
  if (story.events.length && record.i <= last()) return false;
  if (story.events.length && record.i !== last() + 1) {
    Object.assign(story, { events: [], nodes: [], ha: [], servers: [] });
    nodesByID.clear();
  }
  if (!story.events.length) story.low = record.i;
  for (const [id, name, code, address] of record.n ?? []) {
    if (!nodesByID.has(id)) {
      nodesByID.set(id, { id, name, runs: [], serves: false });
      story.nodes.push(nodesByID.get(id));
    }
    const node = nodesByID.get(id);
    node.serves ||= !"W-.".includes(code);
    extend(node.runs, [record.i, code, address]);
  }
  if (record.h) extend(story.ha, [record.i, ...record.h]);
  if (record.p !== undefined) extend(story.servers, [record.i, record.p]);
  story.events.push(record);
  if (story.events.length > 2 * about.limit) {
    story.events.splice(0, about.limit);
    story.low += about.limit;
  }
  return true;
}
// The changes of Kubernetes's objects have a time and no index. `cut` says that there are older ones.
const objects = { changes: [], gaps: [], cut: false, limit: 1000 };
function takeObjects(update) {
  const changes = [...update.whole ? [] : objects.changes, ...update.changes];
  objects.cut = update.cut || changes.length > objects.limit || !update.whole && objects.cut;
  objects.changes = changes.slice(-objects.limit);
  objects.gaps = update.gaps;
}
// An incident has times, too. `to` is null while it is open.
let incidents = about.incidents;
const stamp = ms => new Date(ms).toISOString().replace(/\.\d+Z$/, "Z");
const local = ms => new Date(ms).toLocaleString(undefined, { timeZoneName: "short" });
// The digits of the id that distinguish nodes with the same name.
const digitsOf = node => {
  const others = story.nodes.filter(n => n.name === node.name && n !== node).map(n => n.id);
  if (!others.length) return "";
  let count = 4;
  while (others.some(id => id.slice(0, count) === node.id.slice(0, count))) count++;
  return " " + node.id.slice(0, count);
};
// Leaves out the middle, because names differ at the end.
const shortened = (text, room) => text.length <= room ? text
  : text.slice(0, (room - 1) >> 1) + "…" + text.slice(text.length - (room >> 1));
const quoted = text => "'" + text.replaceAll("'", "'\\''") + "'";
const effect = e => e.e + (e.r ? ` (reason: ${e.r})` : "");

// The lanes. All events have the same width, which follows the window's.

const kinds = { L: ["leader", 16], V: ["voter", 12], S: ["standby", 12], P: ["spare", 9],
  N: ["no role", 9], W: ["worker", 4], suspect: ["suspected", 12], "-": ["left", 0] };
const namespace = "http://www.w3.org/2000/svg", svg = by("lanes"), most = 40;
const scale = { left: 0, width: 0, height: 0 };
function draw(parent, name, attributes, text) {
  const element = document.createElementNS(namespace, name);
  for (const key in attributes) element.setAttribute(key, attributes[key]);
  if (text !== undefined) element.textContent = text;
  parent.append(element);
  return element;
}
const x = index => scale.left + scale.width * (index - story.low) / story.events.length;

// Converts runs to parts of the picture. Runs that look alike are joined, and of those that
// share a pixel the worst is drawn.
function stretches(runs, look, badness, place = x) {
  const found = [];
  runs.forEach((run, k) => {
    const at = place(Math.max(run[0], story.low));
    const end = place(k + 1 < runs.length ? runs[k + 1][0] : last() + 1);
    if (end <= at) return;
    const before = found.at(-1);
    if (before && look(before.run) === look(run)) {
      before.end = end;
    } else if (before && end - before.at < 1) {
      before.end = end;
      if (badness(run) > badness(before.run)) before.run = run;
    } else {
      found.push({ at, end, run });
    }
  });
  return found.map(s => ({ run: s.run, at: s.at, wide: Math.max(1, s.end - s.at) }));
}
const kindOf = code => code === code.toUpperCase() ? code : "suspect";
function bar(parent, code, at, wide, middle) {
  if (code === "-") {
    draw(parent, "line", { class: "gone", x1: at, x2: at + wide, y1: middle, y2: middle });
    return;
  }
  const kind = kindOf(code);
  if (!kinds[kind]) return;
  const [word, high] = kinds[kind];
  const inset = wide > 6 ? 0.5 : 0;
  draw(parent, "rect", { class: kind, x: at + inset, width: wide - 2 * inset,
    y: middle - high / 2, height: high, rx: wide > 8 ? 2 : 0 });
  if (kind === "W" || kind === "P" && high < 10 && wide < 40) return;
  const text = wide > word.length * 7 + 8 ? word : wide > 13 && kind !== "suspect" ? kind : "";
  if (text) draw(parent, "text", { class: "in " + ("LV".includes(kind) ? `on${kind}` : "halo"),
    x: at + wide / 2, y: middle + 3.7 }, text);
}
function band(parent, [, lose, held], at, wide, bottom) {
  if (lose < 0) {
    draw(parent, "rect", { class: "unknown", x: at, width: wide, y: bottom - 5, height: 5 });
    if (wide > 14) draw(parent, "text", { class: "in halo", x: at + wide / 2, y: bottom - 8 },
      wide > 70 ? "unknown" : "?");
    return;
  }
  const high = !held ? 8 : lose > 0 ? 6 + 5 * Math.min(lose, 3) : 5;
  draw(parent, "rect", { class: !held ? "lost" : lose > 0 ? "safe" : "thin",
    x: at, width: wide, y: bottom - high, height: high });
  if (wide > 14) draw(parent, "text", { class: "in " + (held && lose > 0 ? "onSafe" : "halo"),
    x: at + wide / 2, y: held && lose > 0 ? bottom - high / 2 + 3.7 : bottom - high - 3 },
    !held ? wide > 70 ? "quorum lost" : "✕" : lose);
}
const marks = { away: ["▼", "maintenance begins"], back: ["▲", "maintenance ends"],
  force: ["✕", "removed by force"] };
const mark = (parent, kind, at, middle) => draw(parent, "text",
  { class: `in halo ${kind}`, x: at, y: middle + 3.7 }, marks[kind][0]);
const bandStretches = (runs, place) => stretches(runs, r => r[2] ? r[1] : -2,
  r => r[2] ? -r[1] : 2, place);
// Adds the changes between events to the runs. Such a run has a fractional index, whose time is in `times`.
function runsInTime(times) {
  return story.events.flatMap(e => {
    const steps = (e.i > story.low && e.s || []).map(([time, lose, held], k, all) => {
      const index = e.i - 1 + (k + 1) / (all.length + 1);
      times.set(index, time);
      return [index, lose, held];
    });
    const [, lose, held] = runAt(story.ha, e.i);
    return e.h || steps.length || e.i === story.low ? [...steps, [e.i, lose, held]] : [];
  });
}
const isSuspected = run => kindOf(run[1]) === "suspect";
function roles(parent, node, middle, place) {
  for (const s of stretches(node.runs, run => kindOf(run[1]), isSuspected, place)) {
    bar(parent, s.run[1], s.at, s.wide, middle);
  }
}
// The times in which the incidents say that a node was silent or off. They cover its role.
const downtimes = node => incidents.flatMap(i => i.down.filter(down => down.node === node.id));
function dead(parent, at, wide, middle) {
  if (wide <= 0) return;
  draw(parent, "rect", { class: "dead", x: at, width: Math.max(1, wide), y: middle - 8, height: 16 });
  if (wide > 36) draw(parent, "text", { class: "in", x: at + wide / 2, y: middle + 3.7 }, "down");
}
function drawDowntimes(parent, node, middle, place) {
  for (const { from, to } of downtimes(node)) dead(parent, place(from), place(to ?? Infinity) - place(from), middle);
}
function label(parent, text, y, tail = "") {
  const room = Math.floor((scale.left - 10) / 7) - tail.length;
  draw(draw(parent, "text", { x: 0, y }, shortened(text, room) + tail), "title", {}, text + tail);
}
function lanes() {
  const serving = story.nodes.filter(n => n.serves).slice(0, most);
  const workers = story.nodes.filter(n => !n.serves).slice(0, most - serving.length);
  return story.nodes.filter(n => serving.includes(n) || workers.includes(n));
}
function paint() {
  const total = svg.parentElement.clientWidth, nodes = lanes();
  if (!total || !story.events.length) return;
  const row = nodes.length > 12 ? 18 : 24, top = 34;
  const longest = Math.max(...nodes.map(node => (node.name + digitsOf(node)).length));
  scale.left = Math.max(76, Math.min(10 + 7 * longest, total * .2));
  scale.width = total - scale.left - 2;
  const hidden = story.nodes.length - nodes.length;
  scale.height = top + row * (nodes.length + (hidden ? 1 : 0));
  svg.replaceChildren();
  svg.setAttribute("viewBox", `0 0 ${total} ${scale.height + 34}`);
  axis();
  draw(svg, "text", { class: "tick", x: 0, y: scale.height + 18 }, "index");
  draw(svg, "text", { class: "tick", x: 0, y: scale.height + 31 }, "UTC");
  label(svg, "can lose", 24);
  for (const s of bandStretches(story.ha, x)) {
    band(svg, s.run, s.at, s.wide, 28);
  }
  nodes.forEach((node, lane) => {
    const middle = top + row * lane + row / 2;
    // A lane ends where the node's record is closed.
    const [end, code] = node.runs.at(-1);
    const x2 = Math.max(scale.left, x(code === "." ? end : last() + 1));
    draw(svg, "line", { class: "rule", x1: scale.left, x2, y1: middle, y2: middle });
    label(svg, node.name, middle + 4, digitsOf(node));
    roles(svg, node, middle, x);
    drawDowntimes(svg, node, middle, time => x(story.events.find(e => e.t >= time)?.i ?? last() + 1));
  });
  for (const e of story.events.filter(e => e.m)) {
    const lane = nodes.indexOf(nodesByID.get(e.m[0]));
    if (lane >= 0) mark(svg, e.m[1], x(e.i + .5), top + row * lane + row / 2);
  }
  draw(svg, "line", { id: "cursor", class: "cursor", y1: 2, y2: scale.height + 4 });
  if (hidden) draw(svg, "text", { x: 0, y: scale.height - row / 2 + 4 },
    `+ ${hidden} more, see muster nodes`);
  paintClock();
  fitSlider();
}
function axis() {
  const count = story.events.length, most = Math.max(1, Math.floor(scale.width / 84));
  const day = e => stamp(e.t).slice(0, 10), isOneDay = day(story.events[0]) === day(
    story.events.at(-1));
  let step = 1;
  for (let k = 0; count / step > most; k++) step = [2, 5, 10][k % 3] * 10 ** Math.floor(k / 3);
  for (let i = Math.ceil(story.low / step) * step; i <= last(); i += step) {
    const at = x(i + .5), time = stamp(story.events[i - story.low].t);
    draw(svg, "line", { class: "rule", x1: at, x2: at, y1: 30, y2: scale.height + 6 });
    const anchor = at > scale.left + scale.width - 40 ? "end"
      : at < scale.left + 30 ? "start" : "middle";
    const tick = (text, y) => draw(svg, "text", { class: "tick", x: at, y,
      "text-anchor": anchor }, text);
    tick(i, scale.height + 18);
    tick(isOneDay ? time.slice(11, 19) : time.slice(5, 16).replace("T", " "),
      scale.height + 31);
  }
}
// Explains only what the pictures show.
function legend() {
  by("legend").replaceChildren();
  const entry = (name, word, paintMark) => {
    if (![svg, clock].some(picture => picture.querySelector("." + name))) return;
    const item = document.createElement("li");
    paintMark(draw(item, "svg", { viewBox: "0 0 26 18", "aria-hidden": "true" }));
    item.append(word);
    by("legend").append(item);
  };
  for (const code of "LVSPNW") entry(code, kinds[code][0], icon => bar(icon, code, 1, 13, 9));
  entry("gone", "left", icon => bar(icon, "-", 1, 24, 9));
  entry("suspect", "suspected", icon => bar(icon, "v", 1, 24, 9));
  entry("dead", "down", icon => dead(icon, 1, 24, 9));
  for (const kind in marks) entry(kind, marks[kind][1], icon => mark(icon, kind, 13, 9));
  entry("safe", "voters that may be lost", icon => band(icon, [0, 1, true], 1, 24, 17));
  entry("thin", "none may be lost", icon => band(icon, [0, 0, true], 1, 13, 15));
  entry("lost", "quorum lost", icon => band(icon, [0, 0, false], 1, 13, 15));
  entry("unknown", "the log cannot tell", icon => band(icon, [0, -1, true], 1, 13, 15));
  entry("gap", "nothing recorded until an election: no leader for some or all of this time",
    icon => draw(icon, "rect", { class: "gap", x: 1, y: 3, width: 24, height: 12 }));
  entry("incident", "an incident", icon => draw(icon, "rect", { class: "incident", x: 1, y: 3, width: 24, height: 12 }));
  entry("change", "an object is made or changed", icon => draw(icon, "path", { class: "change", d: "M13 4v10" }));
  entry("deletion", "an object is deleted", icon => draw(icon, "path", { class: "deletion", d: "M13 4v10" }));
  entry("unrecorded", "changes of objects are missing",
    icon => draw(icon, "rect", { class: "unrecorded", x: 1, y: 3, width: 24, height: 12 }));
}

// Draws the history on an axis of time. Only nodes that were suspected or down have a lane here.

const clock = by("clock");
// The times at the two ends of the axis. From a live agent: its clock, and since when it has no leader.
const period = { from: 0, to: 0, present: 0, leaderless: null };
const lasting = ms => ms < 120e3 ? `${Math.round(ms / 1e3)} s`
  : ms < 7200e3 ? `${Math.round(ms / 60e3)} min`
  : ms < 172800e3 ? `${Math.round(ms / 3600e3)} h` : `${Math.round(ms / 86400e3)} days`;
const xOfTime = ms => scale.left
  + scale.width * Math.max(0, Math.min(1, (ms - period.from) / (period.to - period.from)));
const timeOf = index => story.events[index - story.low]?.t ?? Infinity;
function choosePeriod() {
  const lastChange = about.live || last() === about.head ? objects.changes.at(-1)?.t ?? 0 : 0;
  const first = timeOf(story.low), newest = Math.max(timeOf(last()), lastChange), span = by("span").value * 1000;
  // A margin shows the state after the last event.
  const end = Math.max(period.present, newest + Math.min(newest - first, span) * .02, first + 1000);
  const centre = current === last() ? end : timeOf(current);
  period.to = Math.min(end, Math.max(centre + span / 2, first + span));
  period.from = Math.max(first, period.to - span);
}
function timeAxis(bottom) {
  const least = (period.to - period.from) / 1000 / Math.max(1, scale.width / 100);
  const step = 1000 * ([1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 10800, 21600, 43200]
    .find(seconds => seconds >= least) ?? Math.ceil(least / 86400) * 86400);
  const [from, to] = step >= 86400e3 ? [0, 10] : step >= 3600e3 ? [5, 16] : [11, 19];
  draw(clock, "text", { class: "tick", x: 0, y: bottom + 18 }, "UTC");
  for (let time = Math.ceil(period.from / step) * step; time <= period.to; time += step) {
    const at = xOfTime(time);
    draw(clock, "line", { class: "rule", x1: at, x2: at, y1: 30, y2: bottom + 6 });
    draw(clock, "text", { class: "tick", x: Math.min(at, scale.left + scale.width - 34),
      y: bottom + 18, "text-anchor": "middle" }, stamp(time).slice(from, to).replace("T", " "));
  }
}
// Marks a time in which the log could record nothing.
function outage(name, from, to, words) {
  const at = xOfTime(from), wide = xOfTime(to) - at, text = `${words} ${lasting(to - from)}`;
  if (wide <= 0) return;
  const box = { x: at, width: Math.max(1, wide), y: 34, height: 18 };
  draw(draw(clock, "rect", { ...box, class: name }), "title", {}, text);
  if (wide > 6 * text.length) draw(clock, "text", { class: "in halo", x: at + wide / 2, y: 47 }, text);
}
// Returns rows of incidents that do not overlap. The last of five rows takes all the rest.
function incidentRows() {
  const rows = [];
  for (const incident of incidents.filter(i => i.from <= period.to && (i.to ?? Infinity) >= period.from)) {
    const row = rows.find(row => (row.at(-1).to ?? Infinity) <= incident.from) ?? rows[4];
    if (row) row.push(incident); else rows.push([incident]);
  }
  return rows;
}
function drawIncident({ id, from, to, impact, cause }, y) {
  const at = xOfTime(from), wide = Math.max(2, xOfTime(to ?? Infinity) - at);
  draw(draw(clock, "rect", { class: "incident", x: at, width: wide, y, height: 16, rx: 2 }), "title", {},
    `incident ${id}: ${cause}; ${impact}`);
  const text = [`${id}: ${cause}`, `${id}`].find(text => wide > 6 * text.length + 4);
  if (text) draw(clock, "text", { class: "in onIncident", x: at + wide / 2, y: y + 12 }, text);
}
function listIncidents() {
  by("trouble").hidden = !incidents.length;
  by("incidents").replaceChildren(...[...incidents].reverse().map(({ id, began, lasted, impact, cause, endedBy }) => {
    const line = document.createElement("tr"), link = document.createElement("a");
    link.href = "#" + id;
    link.textContent = id;
    line.insertCell().append(link);
    for (const text of [began, lasted, impact, cause, endedBy ?? "-"]) line.insertCell().textContent = text;
    return line;
  }));
  if (incidents.length) command("incidentsCommand", `muster incidents ${incidents.at(-1).id}`);
}
function paintClock() {
  if (!scale.width) return;
  choosePeriod();
  const nodes = lanes().filter(node => node.runs.some(isSuspected) || downtimes(node).length);
  const gaps = story.events.filter(e => e.g), hasOutages = gaps.length || period.leaderless;
  const rows = incidentRows(), rowsTop = hasOutages ? 56 : 34, top = rowsTop + 20 * rows.length;
  const hasObjects = objects.changes.length + objects.gaps.length > 0;
  const bottom = top + 18 + 20 * (nodes.length + hasObjects), place = index => xOfTime(timeOf(index));
  clock.replaceChildren();
  clock.setAttribute("viewBox", `0 0 ${scale.left + scale.width + 2} ${bottom + 22}`);
  timeAxis(bottom);
  label(clock, "can lose", 24);
  const times = new Map(), placeRun = index => xOfTime(times.get(index) ?? timeOf(index));
  for (const s of bandStretches(runsInTime(times), placeRun)) band(clock, s.run, s.at, s.wide, 28);
  if (hasOutages) label(clock, "outages", 47);
  for (const { g: [from, isOutage], t } of gaps) {
    outage(isOutage ? "lost" : "gap", from, t, isOutage ? "no leader for" : "no leader for up to");
  }
  if (period.leaderless) outage("lost", period.leaderless, period.present, "no leader for");
  if (rows.length) label(clock, "incidents", rowsTop + 13);
  rows.forEach((row, k) => row.forEach(incident => drawIncident(incident, rowsTop + 1 + 20 * k)));
  nodes.forEach((node, lane) => {
    label(clock, node.name, top + 14 + 20 * lane, digitsOf(node));
    roles(clock, node, top + 10 + 20 * lane, place);
    drawDowntimes(clock, node, top + 10 + 20 * lane, xOfTime);
  });
  label(clock, "events", bottom - 3);
  const isShown = time => time >= period.from && time <= period.to;
  const strokes = (name, items, y) => {
    const pixels = new Set(items.filter(e => isShown(e.t)).map(e => Math.round(xOfTime(e.t))));
    if (pixels.size) draw(clock, "path", { class: name, d: [...pixels].map(at => `M${at} ${y}v10`).join("") });
  };
  strokes("event", story.events, bottom - 12);
  if (hasObjects) {
    label(clock, "objects", bottom - 23);
    for (const [from, to] of objects.gaps.filter(([from, to]) => to >= period.from && from <= period.to)) {
      const box = { x: xOfTime(from), width: Math.max(1, xOfTime(to) - xOfTime(from)), y: bottom - 34, height: 14 };
      draw(draw(clock, "rect", { ...box, class: "unrecorded" }), "title", {}, "changes are missing");
    }
    strokes("change", objects.changes.filter(change => change.c !== "deleted"), bottom - 32);
    strokes("deletion", objects.changes.filter(change => change.c === "deleted"), bottom - 32);
  }
  if (isShown(timeOf(current))) draw(clock, "line",
    { class: "cursor", x1: place(current), x2: place(current), y1: 2, y2: bottom + 4 });
  legend();
}

// The first sentences: what is wrong with the datastore, what may be lost, and who is missing.

function headline(state, words) {
  by("verdict").dataset.state = state;
  if (by("verdict").textContent !== words) by("verdict").textContent = words;
}
function subject(all, predicate) {
  const names = all.slice(0, 5).map(name => shortened(name, 32));
  if (all.length > 5) names.push(`${all.length - 5} more`);
  return all.length ? `${new Intl.ListFormat("en").format(names)} ${all.length === 1 ? "is" : "are"} ${predicate}` : "";
}
// A node's name keeps its case.
const sentence = text => text.replace(/^the /, "The ").replace(/^a /, "A ") + ". ";
// `time` is the moment that the verdict is about.
function verdict(when, time, { canLose, quorumHeld, missing, notReady = [], datastore }, nobody) {
  const open = incidents.filter(i => i.from <= time && (i.to === null || i.to > time));
  const trouble = open.slice(0, 3).map(i => `Incident ${i.id} is open: ${shortened(i.cause, 120)}`);
  const who = [subject(missing, "missing"), subject(notReady, "not Ready")].filter(Boolean).join(", ")
    || (open.length ? "" : nobody);
  const loss = !quorumHeld ? "there is no quorum, so nothing can be changed"
    : canLose < 0 ? "it is unknown what the cluster can lose"
    : canLose ? `the cluster can lose ${canLose} ${canLose === 1 ? "voter" : "voters"}`
    : "the cluster cannot lose a voter";
  const problems = datastore?.problems ?? [];
  // Fewer than three servers can never lose one, which is no reason for a warning.
  const isSmall = story.nodes.filter(node => !"W-.".includes(node.runs.at(-1)[1])).length < 3;
  const isWell = (canLose > 0 || isSmall && canLose === 0)
    && !missing.length && !notReady.length && !problems.length && !open.length;
  headline(!quorumHeld || datastore?.available === false ? "lost" : isWell ? "safe" : "thin",
    [...problems.map(problem => problem.text), ...trouble].map(sentence).join("")
      + `${when} ${loss}${who && "; " + who}.`);
}
// Shows a line of the header, or hides it if it has no words.
function headerLine(id, words, isUrgent) {
  by(id).hidden = !words;
  by(id).className = isUrgent ? "note" : "soft";
  if (by(id).textContent !== words) by(id).textContent = words;
}
function advise({ next, backup }) {
  headerLine("advice", next ? `next: ${next}` : "");
  const age = backup?.ageSeconds === undefined ? "none" : `${lasting(backup.ageSeconds * 1000)} old`;
  headerLine("backup", backup ? `newest backup: ${age}${backup.isOverdue ? ", overdue" : ""}` : "", backup?.isOverdue);
}
function recordedVerdict() {
  if (!story.events.length) return;
  const [, canLose, quorumHeld] = story.ha.at(-1);
  const missing = story.nodes.filter(node => isSuspected(node.runs.at(-1))).map(node => node.name);
  const time = timeOf(last());
  verdict(`As of ${stamp(time)}`, time, { canLose, quorumHeld, missing }, "no node is suspected");
}

// The selected event.

let current = 0, matches = null, shown = null;
function command(id, words, tail = "") {
  const place = by(id), text = words + about.option + tail;
  if (place.dataset.text === text) return;
  place.dataset.text = text;
  const code = document.createElement("code"), copy = document.createElement("button");
  code.textContent = text;
  copy.textContent = "copy";
  copy.setAttribute("aria-label", `copy: ${text}`);
  copy.addEventListener("click", () => {
    const done = () => { copy.textContent = "copied"; say("copied"); };
    const mark = () => getSelection().selectAllChildren(code);
    if (navigator.clipboard) navigator.clipboard.writeText(text).then(done, mark);
    else { mark(); if (document.execCommand("copy")) done(); }
  });
  place.replaceChildren(code, copy);
}
let saying;
function say(text) {
  clearTimeout(saying);
  saying = setTimeout(() => { by("said").textContent = text; }, 300);
}
function nodeRows() {
  const there = story.nodes.map(node => ({ node, run: runAt(node.runs, current) }))
    .filter(({ run }) => run && run[1] !== ".");
  const rows = there.slice(0, 60).map(({ node, run: [since, code, address] }) => {
    const line = document.createElement("tr"), name = document.createElement("th");
    name.scope = "row";
    name.textContent = shortened(node.name, 28) + digitsOf(node);
    name.title = `${node.name} ${node.id}`;
    line.append(name);
    const role = kinds[code.toUpperCase()][0];
    line.insertCell().textContent = kindOf(code) === "suspect" ? `${role}, suspected` : role;
    line.insertCell().textContent = address;
    if (since === current && current > story.low) {
      line.dataset.changed = "";
      name.title += ", changed by this event";
    }
    return line;
  });
  by("nodes").replaceChildren(...rows);
  const more = there.length - rows.length;
  by("moreNodes").textContent = more > 0 ? `and ${more} more, which the command lists` : "";
}
function eventRow(index) {
  const e = story.events[index - story.low], line = document.createElement("tr");
  line.dataset.index = index;
  const choose = document.createElement("button");
  choose.textContent = index;
  choose.tabIndex = -1;
  line.insertCell().append(choose);
  const time = document.createElement("time");
  time.dateTime = time.textContent = stamp(e.t);
  time.title = local(e.t);
  line.insertCell().append(time);
  for (const text of [e.a, e.y, effect(e)]) line.insertCell().textContent = text;
  return line;
}
function objectRow(change) {
  const line = document.createElement("tr");
  line.className = "object";
  for (const text of ["", stamp(change.t), change.a, `object ${change.c}`, change.o]) {
    line.insertCell().textContent = text;
  }
  line.cells[1].title = local(change.t);
  return line;
}
// Puts the changes of objects that match the filter between the rows of events, by their times.
function withObjects(rows, isFirst, isLast) {
  const part = by("filter").value.trim().toLowerCase();
  const time = row => timeOf(+row.dataset.index);
  const from = isFirst ? (story.low > about.first ? timeOf(story.low) : 0) : time(rows[0]);
  const to = isLast ? (about.live || last() === about.head ? Infinity : timeOf(last())) : time(rows.at(-1));
  const fits = c => c.t >= from && c.t <= to && `${stamp(c.t)} ${c.a} object ${c.c} ${c.o}`.toLowerCase().includes(part);
  const all = [...rows.map(row => [time(row), row]), ...objects.changes.filter(fits).map(c => [c.t, objectRow(c)])];
  return all.sort((left, right) => left[0] - right[0]).map(([, row]) => row);
}
// Lists all events if they are few, else those around the selected one. The filter searches
// all.
function list() {
  const count = matches ? matches.length : story.events.length;
  const at = k => matches ? matches[k] : story.low + k;
  let place = matches ? matches.findIndex(i => i >= current) : current - story.low;
  if (place < 0) place = count - 1;
  const few = count <= 400, from = few ? 0 : Math.max(0, Math.min(place - 100, count - 200));
  const to = few ? count : Math.min(count, from + 200);
  const margin = few ? 0 : 20;
  const fits = shown && shown.count === count && shown.matches === matches
    && shown.low === story.low
    && (few || (place >= shown.from + margin || shown.from === 0)
      && (place < shown.to - margin || shown.to === count)
      && place >= shown.from && place < shown.to);
  if (!fits) {
    const rows = [];
    for (let k = from; k < to; k++) rows.push(eventRow(at(k)));
    by("events").replaceChildren(...withObjects(rows, from === 0, to === count));
    shown = { count, matches, from, to, low: story.low,
      rows: new Map(rows.map(r => [+r.dataset.index, r])) };
    by("table").setAttribute("aria-rowcount", count + 1);
    by("count").textContent = (matches ? `${count} of ${story.events.length}` : `${count}`)
      + (few ? "" : `, of which those around the chosen one are listed`)
      + (objects.cut ? `; for changes of objects before ${stamp(objects.changes[0].t)}: muster history` : "");
  }
  by("events").querySelector("[aria-current]")?.removeAttribute("aria-current");
  const row = shown.rows.get(current), box = by("list");
  if (!row) return;
  row.setAttribute("aria-current", "true");
  const top = row.offsetTop - (by("table").tHead.offsetHeight || 0);
  if (top < box.scrollTop) box.scrollTop = top;
  const bottom = row.offsetTop + row.offsetHeight - box.clientHeight;
  if (bottom > box.scrollTop) box.scrollTop = bottom;
}
function show(index) {
  if (!story.events.length) return;
  current = Math.max(story.low, Math.min(last(), index));
  const e = story.events[current - story.low], high = runAt(story.ha, current);
  const lose = !high ? "" : !high[2] ? "quorum lost" : `can lose ${high[1] < 0 ? "unknown" : high[1]}`;
  by("index").textContent = `${current} of ${last()}`;
  by("type").textContent = e.y;
  by("time").textContent = by("time").dateTime = stamp(e.t);
  by("time").title = by("local").textContent = local(e.t);
  by("effect").textContent = (effect(e) || "nothing else changed") + ` · by ${e.a}`;
  by("ha").textContent = high?.[3] ?? "";
  by("provider").textContent = runAt(story.servers, current)?.[1] || "none";
  nodeRows();
  list();
  command("showCommand", `muster show ${current}`);
  command("haCommand", `muster status --at ${current}`);
  command("nodesCommand", `muster nodes -o wide --at ${current}`);
  command("providerCommand", `muster provider --at ${current}`);
  command("lanesCommand", `muster events --graph ${story.low}..${last()}`);
  const slider = by("slider");
  slider.min = story.low;
  slider.max = last();
  slider.value = current;
  const words = `event ${current} of ${last()}, ${stamp(e.t)}, ${e.y}, ${effect(e)}, ${lose}`;
  slider.setAttribute("aria-valuetext", words);
  say(words);
  paintClock();
  fitSlider();
  if (location.hash !== "#" + current) history.replaceState(null, "", "#" + current);
}
// The middle of the thumb is above the middle of the event.
function fitSlider() {
  if (!story.events.length) return;
  const slot = scale.width / story.events.length, thumb = 16;
  const slider = by("slider");
  slider.style.left = `${scale.left + slot / 2 - thumb / 2}px`;
  slider.style.width = `${scale.width - slot + thumb}px`;
  const cursor = by("cursor");
  cursor?.setAttribute("x1", x(current + .5));
  cursor?.setAttribute("x2", x(current + .5));
}

// The pointer and the keyboard.

let wanted = null;
function soon(index) {
  if (wanted === null) requestAnimationFrame(() => { show(wanted); wanted = null; });
  wanted = index;
}
function step(by) {
  if (!matches) return show(current + by);
  const next = by > 0 ? matches.filter(i => i > current) : matches.filter(i => i < current);
  if (next.length) show(next.at(by > 0 ? Math.min(by, next.length) - 1
    : Math.max(by, -next.length)));
}
function filter(text) {
  const part = text.trim().toLowerCase();
  const fits = e => `${e.i} ${stamp(e.t)} ${e.a} ${e.y} ${effect(e)}`.toLowerCase()
    .includes(part);
  matches = part ? story.events.filter(fits).map(e => e.i) : null;
  shown = null;
  list();
  command("eventsCommand", `muster events ${story.low}..${last()}`,
    part ? ` | grep -iF -- ${quoted(part)}` : "");
}
by("back").addEventListener("click", () => step(-1));
by("next").addEventListener("click", () => step(1));
by("slider").addEventListener("input", event => soon(+event.target.value));
by("filter").addEventListener("input", event => filter(event.target.value));
by("events").addEventListener("click", event => {
  const row = event.target.closest("tr");
  if (row?.dataset.index && getSelection().isCollapsed) show(+row.dataset.index);
});
by("span").addEventListener("change", paintClock);
clock.addEventListener("click", event => {
  const share = (event.clientX - clock.getBoundingClientRect().left - scale.left) / scale.width;
  const distance = e => Math.abs(e.t - period.from - share * (period.to - period.from));
  show(story.events.reduce((best, e) => distance(e) <= distance(best) ? e : best).i);
});
const scrub = event => {
  const box = svg.getBoundingClientRect();
  const at = (event.clientX - box.left - scale.left) / scale.width * story.events.length;
  soon(story.low + Math.floor(at));
};
svg.addEventListener("pointerdown", event => {
  svg.setPointerCapture(event.pointerId);
  scrub(event);
});
svg.addEventListener("pointermove", event => { if (event.buttons & 1) scrub(event); });
document.addEventListener("keydown", event => {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  const target = event.target, box = by("filter");
  if (event.key === "Escape" && (target === box || matches)) {
    box.value = "";
    filter("");
    by("slider").focus({ preventScroll: true });
    return;
  }
  if (target === box || target === by("span")) return;
  if (event.key === "/") { box.focus(); event.preventDefault(); return; }
  let moved = { ArrowLeft: -1, ArrowRight: 1, k: -1, j: 1 }[event.key];
  const inList = by("list").contains(target);
  if (target === by("slider") || inList) {
    const down = inList ? 1 : -1;
    moved ??= { ArrowDown: down, ArrowUp: -down, PageDown: 10 * down, PageUp: -10 * down,
      Home: -Infinity, End: Infinity }[event.key];
  }
  if (moved === undefined) return;
  event.preventDefault();
  if (Number.isFinite(moved)) step(moved);
  else if (matches?.length) show(moved < 0 ? matches[0] : matches.at(-1));
  else show(moved < 0 ? story.low : last());
});
addEventListener("hashchange", () => {
  const index = +location.hash.slice(1);
  if (index && index !== current) show(index);
});
new ResizeObserver(() => paint()).observe(svg.parentElement);

function retell() {
  by("place").textContent = `events ${story.low} to ${last()} of ${about.source}`;
  const omitted = by("omitted"), before = story.low - about.first;
  const after = about.live ? 0 : about.head - last();
  omitted.hidden = before <= 0 && after <= 0;
  const parts = [];
  const many = count => count.toLocaleString("en");
  const told = (count, word, from, to) => {
    const events = count === 1 ? `event (${from})` : `events (${from}..${to})`;
    if (count > 0) parts.push(`${many(count)} ${word} ${events}`);
  };
  told(before, "earlier", about.first, story.low - 1);
  told(after, "later", last() + 1, about.head);
  const verb = before + Math.max(after, 0) === 1 ? "is" : "are";
  const why = story.low > about.from ? `holds at most ${many(about.limit)}`
    : `was made of ${about.from}..${about.to}`;
  omitted.textContent = parts.join(" and ") + ` ${verb} not on this page, which ${why}. `
    + "To see them: muster timeline --range FROM..TO file.html, or muster events FROM..TO";
}
for (const record of JSON.parse(by("records").textContent)) take(record);
if (about.objects) takeObjects(about.objects);
recordedVerdict();
listIncidents();
retell();
paint();
const asked = +location.hash.slice(1);
show(asked >= story.low && asked <= last() ? asked : last());
filter("");

// Live updates. The page asks for events by index, so none is missed or repeated, and says whether it is up
// to date.

const now = () => performance.timeOrigin + performance.now();
if (about.live) {
  let heard = now(), pulse = null, source = null, refused = false, painting = false;
  let head = last();
  const grown = () => {
    const wasAtHead = current >= head;
    painting = false;
    head = last();
    retell();
    paint();
    filter(by("filter").value);
    show(wasAtHead ? head : current);
  };
  const tell = () => {
    const place = by("live"), clock = ms => stamp(ms).slice(11);
    let state = "lost", words = "connecting";
    if (pulse && pulse.cluster !== about.cluster) {
      words = `${pulse.name} is in another cluster now; reload to see its history`;
      source?.close();
    } else if (refused) {
      words = "no contact: the agent is starting, or this session has ended (after 12 hours, "
        + "or with the agent). Open a new link of muster ui in another tab: this one goes on";
    } else if (now() - heard > 7000) {
      words = `no contact since ${clock(heard)}; what happened since then is not shown`;
    } else if (pulse && pulse.leader === null) {
      state = "behind";
      words = `behind: ${pulse.name} has heard from no leader since `
        + `${clock(Math.round((heard - pulse.silent) / 2000) * 2000)}; others may know more`;
    } else if (pulse && pulse.applied > last()) {
      state = "behind";
      words = `behind by ${pulse.applied - last()} events`;
    } else if (pulse) {
      state = "live";
      words = `live from ${pulse.name}, leader ${pulse.leader}`;
    }
    if (state !== "lost") {
      verdict(pulse.leader ? "Now" : `As ${shortened(pulse.name, 32)} sees it,`, Infinity, pulse.present,
        pulse.leader ? "no node is missing" : "no voter is missing");
    } else if (pulse) {
      headline("unknown", "The cluster's state is unknown: this page has no contact to it.");
    }
    advise(state === "lost" ? {} : pulse.present);
    place.hidden = false;
    place.dataset.state = state;
    if (place.textContent !== words) place.textContent = words;
  };
  const connect = () => {
    refused = false;
    source = new EventSource(`${about.live}?after=${last()}`);
    source.addEventListener("message", event => {
      heard = now();
      if (take(JSON.parse(event.data)) && !painting) {
        painting = true;
        requestAnimationFrame(grown);
      }
      tell();
    });
    source.addEventListener("objects", event => {
      const update = JSON.parse(event.data);
      takeObjects(update);
      if (update.changes.length && !painting) {
        painting = true;
        requestAnimationFrame(grown);
      }
    });
    source.addEventListener("incidents", event => {
      incidents = JSON.parse(event.data);
      listIncidents();
      if (!painting) paintClock();
    });
    source.addEventListener("pulse", event => {
      heard = now();
      pulse = JSON.parse(event.data);
      period.present = pulse.present.time;
      period.leaderless = pulse.leader === null ? period.present - pulse.silent : null;
      if (!painting) paintClock();
      tell();
    });
    source.addEventListener("error", () => {
      if (source.readyState !== EventSource.CLOSED) return;
      refused = true;
      tell();
      setTimeout(connect, 3000);
    });
  };
  connect();
  setInterval(tell, 1000);
  tell();
}
