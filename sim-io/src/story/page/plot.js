// Plots the latency and the result of each operation against the time of its invocation, over the faults. It follows page.js.
"use strict";
(() => {
  const section = byId("operations");
  if (!run.operations.length) return section.remove();
  const plot = section.querySelector("canvas");
  const RESULTS = { ok: "operation", fail: "bad", info: "part" };
  const RESULT_NAMES = { ok: "succeeded", fail: "failed", info: "with unknown outcome" };
  const operations = run.operations.map(([name, kind, from, to, result, record]) => ({ name, kind, from, to, result, record, latency: (to ?? end) - from }));
  const kinds = [...new Set(operations.map((operation) => operation.kind))];
  const SHAPES = "●■▲◆▼";
  const shapeOf = (kind) => Math.min(kinds.indexOf(kind), SHAPES.length - 1);

  const key = (text, colour) => {
    const item = byId("key").appendChild(document.createElement("span"));
    item.textContent = text;
    if (colour) item.style.color = "var(--" + colour + ")";
  };
  for (const [result, colour] of Object.entries(RESULTS)) key(operations.filter((operation) => operation.result === result).length + " " + RESULT_NAMES[result], colour);
  kinds.slice(0, SHAPES.length).forEach((kind, at) => key(SHAPES[at] + " " + (at === SHAPES.length - 1 && kinds.length > SHAPES.length ? "others" : kind)));

  // One or two long stretches without a fault's beginning or end, such as the wait for a recovery, are drawn shorter.
  const faultSpans = run.spans.filter((span) => span.track.startsWith("fault"));
  const evidence = operations.filter((operation) => roots.has(operation.record)).map((operation) => operation.from);
  const knots = [...new Set([0, end, ...faultSpans.flatMap((span) => [span.from, span.to]), ...evidence])].sort((a, b) => a - b);
  const gaps = knots.slice(1).map((to, at) => ({ from: knots[at], to, length: to - knots[at] })).sort((a, b) => b.length - a.length);
  const restWithout = (count) => gaps.slice(count).reduce((sum, gap) => sum + gap.length, 0);
  const count = faultSpans.length ? [2, 1].find((count) => gaps.length > count && gaps[count - 1].length > 1.5 * count ** 2 * restWithout(count) && restWithout(count) > end / 1000) ?? 0 : 0;
  const shortened = gaps.slice(0, count).sort((a, b) => a.from - b.from);
  const factorOf = (gap) => restWithout(count) / 3 / gap.length;
  const drawnTime = (time) => shortened.reduce((drawn, gap) => drawn - (Math.min(gap.to, Math.max(gap.from, time)) - gap.from) * (1 - factorOf(gap)), time);
  const share = (time) => drawnTime(time) / drawnTime(end);
  // A few points show no trend, and neither do those in one narrow column.
  const LEAST_OPERATIONS = 20, COLUMNS = 30, LEAST_COLUMNS = 3;
  const filled = new Set(operations.map((operation) => Math.floor(share(operation.from) * COLUMNS)));
  section.open = operations.length >= LEAST_OPERATIONS && filled.size >= LEAST_COLUMNS;
  section.dataset.shares = knots.map((time) => share(time).toFixed(2)).join(" ");
  if (faultSpans.length) key("shaded: fault", "fault");
  if (evidence.length) key("○ evidence", "bad");

  // Faults that overlap in time have a row each, as far as there are rows.
  const ROWS = 4, FAULT_ROW = 14, LEFT = 64, RIGHT = 16, BOTTOM = 18;
  const rowEnds = [];
  const faults = faultSpans.map((span) => {
    let row = rowEnds.findIndex((until) => until < share(span.from));
    if (row < 0) row = rowEnds.length < ROWS ? rowEnds.length : ROWS - 1;
    rowEnds[row] = Math.max(share(span.to), share(span.from) + 1 / 12);
    return { ...span, row };
  });
  const top = rowEnds.length * FAULT_ROW + 8;
  // The scale of latencies is logarithmic, between whole powers of ten.
  const powers = operations.map((operation) => Math.log10(Math.max(1_000, operation.latency)));
  const lowest = Math.floor(powers.reduce((a, b) => Math.min(a, b)));
  const highest = Math.max(lowest + 1, Math.ceil(powers.reduce((a, b) => Math.max(a, b))));
  const duration = (ns) => (ns >= 1e9 ? +(ns / 1e9).toFixed(3) + " s" : +(ns / 1e6).toFixed(3) + " ms");

  const mark = (pen, shape, left, up, radius) => {
    if (shape === 0) { pen.moveTo(left + radius, up); return pen.arc(left, up, radius, 0, 7); }
    const [corners, turn] = [null, [4, 0.125], [3, -0.25], [4, 0], [3, 0.25]][shape];
    for (let corner = 0; corner <= corners; corner++) {
      const angle = (corner / corners + turn) * 2 * Math.PI;
      pen[corner ? "lineTo" : "moveTo"](left + 1.3 * radius * Math.cos(angle), up + 1.3 * radius * Math.sin(angle));
    }
  };

  let across = 1, down = 1;
  const left = (time) => LEFT + share(time) * (across - LEFT - RIGHT);
  const up = (latency) => down - BOTTOM - ((Math.log10(Math.max(1_000, latency)) - lowest) / (highest - lowest)) * (down - BOTTOM - top);
  const drawPlot = () => {
    if (!section.open) return;
    const ratio = devicePixelRatio || 1;
    [across, down] = [plot.clientWidth, plot.clientHeight];
    [plot.width, plot.height] = [across * ratio, down * ratio];
    const pen = plot.getContext("2d");
    pen.scale(ratio, ratio);
    [pen.font, pen.textBaseline] = ["11px system-ui, sans-serif", "middle"];
    const label = (text, x, y, align, colour) => { [pen.textAlign, pen.fillStyle] = [align, style(colour)]; pen.fillText(text, x, y); };
    const line = (...box) => { pen.fillStyle = style("line"); pen.fillRect(...box); };
    for (let power = lowest; power <= highest; power++) {
      line(LEFT, up(10 ** power), across - LEFT - RIGHT, 0.5);
      label(duration(10 ** power), LEFT - 6, up(10 ** power), "right", "muted");
    }
    const borders = [0, ...shortened.flatMap((gap) => [gap.from, gap.to]), end];
    let free = 0;
    borders.slice(1).forEach((to, at) => {
      const from = borders[at];
      if (to === from) return;
      const least = ((to - from) / (left(to) - left(from))) * 90;
      const step = [1, 2, 5, 10].map((factor) => factor * 10 ** Math.floor(Math.log10(least))).find((step) => step >= least);
      for (let time = Math.ceil(from / step) * step; time <= to; time += step) {
        if (left(time) < free) continue;
        free = left(time) + 50;
        line(left(time), top, 0.5, down - BOTTOM - top);
        label(duration(time), left(time), down - BOTTOM / 2 + 2, "center", "muted");
      }
    });
    for (const gap of shortened) {
      line(left(gap.from), down - BOTTOM, left(gap.to) - left(gap.from), 3);
      label(duration(+gap.length.toPrecision(3)) + ", drawn shorter", (left(gap.from) + left(gap.to)) / 2, down - BOTTOM - 8, "center", "muted");
    }
    const labelled = [];
    for (const fault of faults) {
      const [x, y, wide] = [left(fault.from), fault.row * FAULT_ROW, Math.max(2, left(fault.to) - left(fault.from))];
      pen.fillStyle = style("fault");
      pen.globalAlpha = 0.1;
      pen.fillRect(x, y, wide, down - BOTTOM - y);
      pen.globalAlpha = 1;
      pen.fillRect(x, y + FAULT_ROW - 2, wide, 2);
      if (x >= (labelled[fault.row] ?? 0)) {
        label(fault.name, x, y + FAULT_ROW / 2 - 1, "left", "fault");
        labelled[fault.row] = x + pen.measureText(fault.name).width + 4;
      }
    }
    for (const [result, colour] of Object.entries(RESULTS)) {
      pen.beginPath();
      for (const one of operations) if (one.result === result) mark(pen, shapeOf(one.kind), left(one.from), up(one.latency), 2.5);
      pen.fillStyle = style(colour);
      pen.fill();
    }
    pen.beginPath();
    for (const one of operations) if (roots.has(one.record)) mark(pen, 0, left(one.from), up(one.latency), 7);
    [pen.strokeStyle, pen.lineWidth] = [style("bad"), 1.5];
    pen.stroke();
  };

  // The operation under the pointer, or else the fault: its text and its record.
  const pointed = (event) => {
    const bounds = plot.getBoundingClientRect();
    const [x, y] = [event.clientX - bounds.left, event.clientY - bounds.top];
    const distance = (one) => Math.hypot(left(one.from) - x, up(one.latency) - y);
    const one = operations.reduce((a, b) => (distance(b) < distance(a) ? b : a));
    if (distance(one) <= 8) return [one.name + " -> " + (one.to === null ? "not finished" : one.result) + " after " + duration(one.latency), one.record];
    const within = faults.filter((fault) => left(fault.from) - 3 <= x && x <= left(fault.to) + 3);
    const fault = within.find((fault) => fault.row === Math.floor(y / FAULT_ROW)) ?? within.at(-1);
    return fault ? [records[fault.begins].sentence, fault.begins] : ["", null];
  };
  plot.addEventListener("pointermove", (event) => { plot.title = pointed(event)[0]; });
  plot.addEventListener("click", (event) => select(pointed(event)[1]));
  section.addEventListener("toggle", () => { drawPlot(); fit(); });
  addEventListener("resize", drawPlot);
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", drawPlot);
  drawPlot();
})();
// The diagram has the room that the plot leaves.
showFailure();
document.documentElement.dataset.ready = "yes";
