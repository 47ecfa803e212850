// Shows one run: a diagram, a list of the same records, and the record that is selected. Times are nanoseconds.
"use strict";
const run = JSON.parse(document.getElementById("run").textContent);
const byId = (id) => document.getElementById(id);
const [list, diagram, canvas] = [byId("list"), byId("diagram"), document.querySelector("#diagram canvas")];

// ---- Records ----

const KINDS = ["program", "messages", "operations", "disks and network", "faults"];
const names = new Map(run.nodes);
const records = run.records.map(([time, node, life, text, kind, extent, causes, way], at) => {
  const record = { at, time, node, life, kind, extent, causes, effects: [], way };
  const [to, peer] = way ?? [];
  const own = node ? names.get(node) : "";
  const who = way ? (to ? own + "→" + names.get(peer) : names.get(peer) + "→" + own) : own;
  record.sentence = (who + " " + text + (way && !to ? ", received" : "")).trim();
  record.words = record.sentence.toLowerCase();
  return record;
});
for (const record of records) for (const cause of record.causes) records[cause].effects.push(record.at);
const end = Math.max(1, records.at(-1)?.time ?? 1);
const roots = new Set(run.roots);
// A failure of operations is shown with the messages of their clients, and ends with the last of them.
const MESSAGES_OF_AN_OPERATION = 24;
const offending = run.spans.filter((span) => span.track.startsWith("operation") && (roots.has(span.begins) || roots.has(span.ends)));
if (offending.length) {
  const last = Math.max(...run.roots, ...offending.map((span) => span.ends ?? span.begins));
  if (offending.every((span) => span.ends !== null)) for (const record of records.slice(last + 1)) record.extent = Math.min(record.extent, 1);
  for (const span of offending) {
    const isOwn = (record) => record.way?.[0] && record.extent > 0 && (record.node === span.node || record.way[1] === span.node);
    for (const record of records.slice(span.begins, span.ends ?? last).filter(isOwn).slice(0, MESSAGES_OF_AN_OPERATION)) record.extent = 2;
  }
}
// A span can end without a record, as an operation does with the life of its client.
for (const span of run.spans) {
  let [low, high] = [span.begins, records.length - 1];
  while (span.ends === null && low < high) {
    const middle = (low + high + 1) >> 1;
    if (records[middle].time <= span.to) low = middle; else high = middle - 1;
  }
  span.last = span.ends ?? low;
}
const lives = new Map(run.spans.filter((span) => span.track === "life").map((span) => [span.node + "/" + records[span.begins].life, span.begins]));

const digits = (ns) => (ns % 1000 ? 6 : 3);
// The digits after those are cut off, as in the explanation.
const timeOf = (ns, places = digits(ns)) => ((ns - (ns % 10 ** (6 - places))) / 1e6).toFixed(places) + " ms";

// The place of the first record in `shown` for which `isBefore` does not hold.
const firstNot = (isBefore) => {
  let [low, high] = [0, shown.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isBefore(shown[middle], middle)) low = middle + 1; else high = middle;
  }
  return low;
};

// ---- Filters ----

const extent = byId("extent"), words = byId("words");
const box = (parent, label) => {
  const input = document.createElement("input");
  [input.type, input.checked] = ["checkbox", true];
  const element = byId(parent).appendChild(document.createElement("label"));
  element.append(input, " " + label);
  return input;
};
const kindBoxes = KINDS.map((kind) => box("kinds", kind));
const nodeBoxes = new Map(run.nodes.map(([node, name]) => [node, box("nodes", name)]));
if (!run.roots.length) extent.querySelector("[value=story]").remove();

let shown = [];
const filter = () => {
  const least = { story: 2, events: 1, all: 0 }[extent.value];
  const wanted = words.value.toLowerCase().split(/\s+/).filter(Boolean);
  const kinds = kindBoxes.map((input) => input.checked);
  const nodes = new Set([...nodeBoxes].filter(([, input]) => input.checked).map(([node]) => node));
  shown = records.filter((record) => record.extent >= least && kinds[record.kind] && nodes.has(record.node)
    && wanted.every((word) => record.words.includes(word)));
  byId("count").textContent = shown.length + " of " + records.length + " records";
  list.firstElementChild.style.height = shown.length * ROW + "px";
  drawList();
  const isWhole = view.to - view.from >= depth;
  layOut();
  if (isWhole) return set(0, Infinity);
  const middle = selected === null ? 0 : depthOf(selected);
  move(middle - (view.from + view.to) / 2);
};

// ---- List: only the rows in sight exist ----

const ROW = 20;
const drawList = () => {
  const first = Math.max(0, Math.floor(list.scrollTop / ROW) - 2);
  const rows = shown.slice(first, first + Math.ceil(list.clientHeight / ROW) + 5).map((record, offset) => {
    const row = document.createElement("div");
    row.id = "option" + record.at;
    row.setAttribute("role", "option");
    row.setAttribute("aria-selected", record.at === selected);
    row.style.top = (first + offset) * ROW + "px";
    const time = document.createElement("span");
    [time.className, time.textContent] = ["time", timeOf(record.time, 3)];
    row.append(time, " " + record.sentence);
    row.onclick = () => select(record.at);
    return row;
  });
  list.firstElementChild.replaceChildren(...rows);
  list.setAttribute("aria-activedescendant", "option" + selected);
};

// ---- The selected record ----

let selected = null;
const path = [];
// What a record follows from, the most telling first.
const reasons = (record) => [...record.causes].sort((a, b) => records[b].extent - records[a].extent || b - a);
const before = (record) => {
  for (let at = record.at - 1; at >= 0; at--) if (records[at].node === record.node && records[at].extent > 0) return at;
  return null;
};

const select = (at, keepsPath) => {
  if (at === null || at === undefined || at === selected) return;
  if (!keepsPath && selected !== null) path.push(selected);
  selected = at;
  const record = records[at];
  const row = firstNot((other) => other.at < at);
  if (row * ROW < list.scrollTop || (row + 1) * ROW > list.scrollTop + list.clientHeight) {
    list.scrollTop = row * ROW - list.clientHeight / 2;
  }
  if (depthOf(at) < view.from || depthOf(at) > view.to) move(depthOf(at) - (view.from + view.to) / 2);
  describe(record);
  drawList();
  draw();
};

const describe = (record) => {
  const panel = byId("record");
  const heading = document.createElement("h2");
  heading.textContent = "#" + record.at + ", " + timeOf(record.time) + ", " + names.get(record.node) + (record.life ? ", incarnation " + record.life : "");
  const text = document.createElement("p");
  text.textContent = record.sentence + (record.way?.[3] ? " [" + record.way[3] + "]" : "");
  panel.replaceChildren(heading, text);
  const links = (title, all) => {
    if (!all.length) return;
    const items = document.createElement("ul");
    for (const at of all.slice(0, 12)) {
      const link = document.createElement("button");
      [link.className, link.type, link.textContent] = ["record", "button", "#" + at + " " + timeOf(records[at].time, 3) + " " + records[at].sentence];
      link.onclick = () => select(at);
      items.appendChild(document.createElement("li")).append(link);
    }
    const head = document.createElement("h2");
    head.textContent = title + (all.length > 12 ? " (12 of " + all.length + ")" : "");
    panel.append(head, items);
  };
  links("Follows from", reasons(record));
  const life = lives.get(record.node + "/" + record.life);
  const context = [before(record), life === record.at ? null : life].filter((at) => at !== null && at !== undefined && !record.causes.includes(at));
  links("Before it on " + names.get(record.node), [...new Set(context)]);
  links("Ends with", run.spans.filter((span) => span.begins === record.at && span.ends !== null).map((span) => span.ends));
  links("Leads to", record.effects);
  panel.scrollTop = 0;
};

// ---- Diagram ----

// The vertical axis counts rows, not time: an election takes microseconds, and a stall seconds. A depth is a place on that axis.
const TITLES = 24, TIMES = 92, LINE = 15;
// A row has so many pixels where it is to be read, and at most.
const READABLE = 17, TALLEST = 26;
// A longer time between two rows gets a row of its own, which says how long it is.
const IDLE = 20_000_000;
const view = { from: 0, to: 1 };
// For each shown record, and of the end.
let depths = [], depth = 0;
// The text of an arrival is that of its sending, so it needs less room.
const repeatsSending = (record) => record.way && !record.way[0] && record.way[2] !== null && !roots.has(record.at)
  && shown[firstNot((other) => other.at < record.way[2])]?.at === record.way[2];
const idleBefore = (row) => (row > 0 && shown[row].time - shown[row - 1].time >= IDLE ? shown[row].time - shown[row - 1].time : 0);
const layOut = () => {
  depth = 0;
  depths = shown.map((record, row) => {
    const rows = (record.isRepeat = repeatsSending(record)) ? 0.3 : 1;
    depth += rows + (idleBefore(row) ? 1 : 0);
    return depth - rows / 2;
  });
};
// A record that is not shown lies between its neighbours.
const depthOf = (at) => {
  const row = firstNot((record) => record.at < at);
  if (shown[row]?.at === at) return depths[row];
  const [above, from] = row ? [shown[row - 1].at, depths[row - 1]] : [-1, -0.5];
  const [below, to] = row < shown.length ? [shown[row].at, depths[row]] : [records.length, depth + 0.5];
  return from + ((to - from) * (at - above)) / (below - above);
};
const rowAt = (wanted) => firstNot((_, row) => depths[row] < wanted);
let areas = [];
// The records whose texts are drawn.
let labelled = [];
const style = (name) => getComputedStyle(document.documentElement).getPropertyValue("--" + name).trim();
const columns = run.nodes.filter(([node]) => node !== 0).map(([node]) => node);
const places = new Map(columns.map((node, place) => [node, place]));
// Of the diagram. To ask the document for them is slow.
let width = 1, height = 1, lane = 1;
const x = (node) => TIMES + ((places.get(node) ?? 0) + 0.5) * lane;
const pixelOf = (place) => TITLES + ((place - view.from) / (view.to - view.from)) * (height - TITLES);
const y = (record) => pixelOf(depthOf(record.at));
// The roles of a cluster in the order in which they first occur: the usual one is grey.
const roles = [...new Set(run.spans.filter((span) => span.track === "role").map((span) => span.name.split(" ")[0]))];
const ROLE_COLOURS = ["muted", "part", "accent", "operation", "device", "fault"];

const draw = () => {
  const ratio = devicePixelRatio || 1;
  [width, height] = [diagram.clientWidth, diagram.clientHeight];
  lane = Math.max(14, Math.min(60, (width * 0.4 - TIMES) / Math.max(1, columns.length)));
  [canvas.width, canvas.height] = [width * ratio, height * ratio];
  const pen = canvas.getContext("2d");
  pen.scale(ratio, ratio);
  const colour = {};
  for (const name of ["text", "muted", "line", "page", "accent", "bad", "bad-area", "part", "fault", "device", "operation", "message"]) colour[name] = style(name);
  const kindColours = [colour.text, colour.message, colour.operation, colour.device, colour.fault];
  pen.font = "12px system-ui, sans-serif";
  pen.textBaseline = "middle";
  areas = [];
  const [first, last] = [rowAt(view.from), rowAt(view.to)];
  drawSpans(pen, colour);
  drawMessages(pen, colour, first, last);
  drawMarks(pen, kindColours, colour, first, last);
  drawLabels(pen, colour, first, last);
  pen.fillStyle = colour.page;
  pen.fillRect(0, 0, width, TITLES);
  pen.fillStyle = colour.text;
  pen.textAlign = "center";
  for (const node of columns) pen.fillText(names.get(node), x(node), TITLES / 2, lane);
  pen.textAlign = "left";
  roles.forEach((role, at) => {
    pen.fillStyle = colour[ROLE_COLOURS[at % ROLE_COLOURS.length]];
    pen.fillText("▌" + role, TIMES + columns.length * lane + 12 + at * 90, TITLES / 2);
  });
};

const drawSpans = (pen, colour) => {
  for (const span of run.spans) {
    const [top, bottom] = [Math.max(TITLES, y(records[span.begins])), Math.min(height, y(records[span.last]))];
    if (bottom < top) continue;
    const bar = (left, across, fill, alpha) => {
      pen.globalAlpha = alpha;
      pen.fillStyle = fill;
      pen.fillRect(left, top, across, Math.max(1, bottom - top));
      pen.globalAlpha = 1;
      areas.push([left, top, across, Math.max(4, bottom - top), span.begins]);
    };
    if (span.track.startsWith("fault")) {
      for (const node of span.struck) bar(x(node) - lane / 2 + 1, lane - 2, colour.fault, 0.12);
    } else if (span.track === "life") bar(x(span.node) - 1, 2, colour.muted, 0.7);
    else if (span.track === "role") {
      const role = roles.indexOf(span.name.split(" ")[0]);
      bar(x(span.node) - 3, 6, colour[ROLE_COLOURS[role % ROLE_COLOURS.length]], role ? 0.85 : 0.4);
    } else if (span.track.startsWith("fsync")) bar(x(span.node) + 5, 3, colour.device, 0.8);
    else if (span.track.startsWith("operation")) bar(x(span.node) - 9, 5, colour.operation, span.ends === null ? 0.35 : 0.8);
  }
};

const drawMessages = (pen, colour, first, last) => {
  const drawn = new Set();
  const arrow = (record, sent, received) => {
    const [fromY, toY] = [y(sent), received ? y(received) : y(sent) + 6];
    const [fromX, toX] = [x(sent.node), received ? x(received.node) : x(sent.node) + (x(record.way[1]) - x(sent.node)) * 0.4];
    // Of arrows that lie on each other, one is enough.
    const place = (Math.round(fromY / 4) * 64 + sent.node) * 64 + record.way[1];
    if (drawn.has(place) && record.at !== selected) return;
    drawn.add(place);
    pen.strokeStyle = record.at === selected ? colour.accent : received ? colour.message : colour.bad;
    pen.globalAlpha = record.extent > 1 || record.at === selected ? 1 : 0.45;
    pen.beginPath();
    pen.moveTo(fromX, fromY);
    pen.lineTo(toX, toY);
    const angle = Math.atan2(toY - fromY, toX - fromX);
    for (const side of received ? [-0.4, 0.4] : [-0.8, 0.8, 2.3, -2.3]) {
      pen.moveTo(toX, toY);
      pen.lineTo(toX - 7 * Math.cos(angle + side), toY - 7 * Math.sin(angle + side));
    }
    pen.stroke();
    pen.globalAlpha = 1;
  };
  for (let at = first; at < last; at++) {
    const record = shown[at];
    if (!record.way) continue;
    const [sends, , other] = record.way;
    if (sends) {
      if (!other.length) arrow(record, record, null);
      for (const arrival of other) arrow(record, record, records[arrival]);
    } else if (other !== null && (depthOf(other) < view.from || !record.isRepeat)) arrow(records[other], records[other], record);
  }
};

const drawMarks = (pen, kindColours, colour, first, last) => {
  const drawn = new Set();
  for (let at = first; at < last; at++) {
    const record = shown[at];
    const [left, top] = [record.node ? x(record.node) : TIMES - 6, pixelOf(depths[at])];
    const place = (Math.round(top / 2) * 64 + record.node) * 8 + record.kind;
    if (drawn.has(place) && !roots.has(record.at) && record.at !== selected) continue;
    drawn.add(place);
    const radius = roots.has(record.at) ? 5 : record.extent > 1 ? 3.5 : record.kind === 1 ? 1.5 : 2.5;
    pen.fillStyle = roots.has(record.at) ? colour.bad : kindColours[record.kind];
    pen.beginPath();
    pen.arc(left, top, radius, 0, 7);
    pen.fill();
    if (record.at === selected) {
      [pen.strokeStyle, pen.lineWidth] = [colour.accent, 2];
      pen.beginPath();
      pen.arc(left, top, radius + 4, 0, 7);
      pen.stroke();
      pen.lineWidth = 1;
    }
    areas.push([left - 5, top - 5, 10, 10, record.at]);
  }
};

// As many texts as fit, the most telling first.
const drawLabels = (pen, colour, first, last) => {
  const left = TIMES + columns.length * lane + 12;
  const taken = new Uint8Array(height + 2 * LINE);
  const isFree = (top) => top >= TITLES + 6 && top <= height - 6 && !taken[top] && !taken[top + LINE - 1];
  const label = (record) => {
    const top = Math.round(y(record));
    if (!isFree(top)) return;
    taken.fill(1, top, top + LINE);
    pen.fillStyle = colour.muted;
    pen.fillText(timeOf(record.time, 3), 6, top, TIMES - 16);
    pen.fillStyle = record.at === selected ? colour.accent : roots.has(record.at) ? colour.bad : record.extent > 1 ? colour.text : colour.muted;
    pen.fillText(record.sentence.slice(0, 200), left, top);
    areas.push([left, top - LINE / 2, width - left, LINE, record.at]);
    labelled.push(record.at);
  };
  const labelIdle = (row) => {
    const top = Math.round(pixelOf(depths[row] - (shown[row].isRepeat ? 0.65 : 1)));
    if (!idleBefore(row) || !isFree(top)) return;
    taken.fill(1, top, top + LINE);
    pen.fillStyle = colour.line;
    pen.fillRect(TIMES - 6, top, left - TIMES, 1);
    pen.fillStyle = colour.muted;
    pen.fillText("⋮ " + timeOf(idleBefore(row), 0), left, top);
  };
  labelled = [];
  pen.save();
  pen.beginPath();
  pen.rect(0, 0, width - 8, height);
  pen.clip();
  const inSight = shown.slice(first, last).filter((record) => !record.isRepeat);
  const ranks = [(r) => r.at === selected, (r) => roots.has(r.at), (r) => r.extent > 1, (r) => r.extent === 1 && r.kind !== 1, () => true];
  for (const rank of ranks) for (const record of inSight) if (rank(record)) label(record);
  for (let row = first; row < last; row++) labelIdle(row);
  pen.restore();
};

// ---- Moving and zooming ----

const rowsOf = (pixels) => (diagram.clientHeight - TITLES) / pixels;
const set = (from, to) => {
  const length = Math.max(rowsOf(TALLEST), Math.min(depth + 2, to - from));
  view.from = Math.max(-0.5, Math.min(depth + 1.5 - length, from));
  view.to = view.from + length;
  draw();
};
const move = (by) => set(view.from + by, view.to + by);
const zoom = (factor, share = 0.5) => {
  const length = view.to - view.from;
  const fixed = view.from + length * share;
  set(fixed - length * factor * share, fixed + length * factor * (1 - share));
};
const centred = () => {
  const place = selected === null ? null : depthOf(selected);
  return place === null || place < view.from || place > view.to ? 0.5 : (place - view.from) / (view.to - view.from);
};
// Every row can be read. If there are too many, the last ones that prove the failure are in sight.
const fit = () => {
  if (!run.roots.length) return set(0, Infinity);
  const bottom = Math.max(rowsOf(READABLE) - 0.5, depthOf(Math.max(...run.roots)) + 3);
  set(bottom - rowsOf(READABLE), bottom);
};
const showFailure = () => {
  fit();
  select(run.roots.at(-1));
  drawList();
};
const next = (by) => {
  if (selected === null) return select(shown[0]?.at);
  const row = firstNot((record) => record.at < selected);
  // The selected record may be none of those that are shown.
  select(shown[by > 0 && shown[row]?.at !== selected ? row : row + by]?.at);
};
const actions = {
  "+": () => zoom(1 / 1.5, centred()), "=": () => zoom(1 / 1.5, centred()), "-": () => zoom(1.5, centred()), 0: () => set(0, Infinity), f: showFailure,
  ArrowDown: () => next(1), ArrowUp: () => next(-1),
  ArrowLeft: () => selected !== null && select(reasons(records[selected])[0] ?? before(records[selected])),
  ArrowRight: () => path.length && select(path.pop(), true),
  PageDown: () => move((view.to - view.from) * 0.8), PageUp: () => move((view.from - view.to) * 0.8),
  Home: () => select(shown[0]?.at), End: () => select(shown.at(-1)?.at),
  "/": () => words.focus(),
};
document.addEventListener("keydown", (event) => {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.target.matches("input[type=search], select")) {
    if (event.key === "Escape") list.focus();
    return;
  }
  const action = actions[event.key];
  if (!action) return;
  event.preventDefault();
  action();
});
for (const button of document.querySelectorAll("[data-key]")) button.onclick = () => actions[button.dataset.key]();
document.querySelector("article").addEventListener("click", (event) => {
  const link = event.target.closest("[data-record]");
  if (link) select(Number(link.dataset.record));
});

canvas.addEventListener("wheel", (event) => {
  event.preventDefault();
  const share = (event.offsetY - TITLES) / (height - TITLES);
  if (event.ctrlKey) zoom(event.deltaY < 0 ? 1 / 1.25 : 1.25, share);
  else move(((view.to - view.from) * event.deltaY) / height);
}, { passive: false });
let held = null;
canvas.addEventListener("pointerdown", (event) => { held = { y: event.clientY, from: view.from, to: view.to, moved: false }; });
canvas.addEventListener("pointermove", (event) => {
  if (!held) return;
  const by = ((held.y - event.clientY) / (height - TITLES)) * (held.to - held.from);
  held.moved ||= Math.abs(event.clientY - held.y) > 4;
  if (held.moved) set(held.from + by, held.to + by);
});
canvas.addEventListener("pointerleave", () => { held = null; });
canvas.addEventListener("pointerup", (event) => {
  const wasMoved = held?.moved;
  held = null;
  if (wasMoved) return;
  const bounds = diagram.getBoundingClientRect();
  const [left, top] = [event.clientX - bounds.left, event.clientY - bounds.top];
  const hit = areas.findLast(([x, y, width, height]) => left >= x && left <= x + width && top >= y && top <= y + height);
  if (hit) select(hit[4]);
});

for (const input of [extent, words, ...kindBoxes, ...nodeBoxes.values()]) input.addEventListener("input", filter);
byId("filters").addEventListener("submit", (event) => event.preventDefault());
list.addEventListener("scroll", drawList);
addEventListener("resize", () => { drawList(); draw(); });
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", draw);
filter();
