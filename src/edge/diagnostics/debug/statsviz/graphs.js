
{
// The minimum and maximum time span in seconds, and the polling interval and request timeout in milliseconds.
const MIN_SPAN = 60, MAX_SPAN = 300, INTERVAL = 1000, TIMEOUT = 5000;
// The width and height of a graph's SVG viewBox.
const SIZE = 1000;
const CLASSES = ["first", "second", "third"];

// Each series computes its value from the latest response and, for rates, the previous one.
const metric = name => stats => stats.metrics[name];
const rate = read => (now, before) =>
  (read(now) - read(before)) / (now.process.uptime_seconds - before.process.uptime_seconds);
const milliseconds = name => (now, before) => {
  const increase = part => (metric(name + part)(now) || 0) - (metric(name + part)(before) || 0);
  return 1000 * increase("_sum") / increase("_count");
};
const mebibytes = read => stats => read(stats) / 1048576;
const GRAPHS = [
  ["Memory", " MiB", {
    resident: mebibytes(now => now.process.resident_bytes),
    anonymous: mebibytes(now => now.process.anonymous_bytes),
  }],
  ["CPU (100% is one core)", " %", { server: rate(now => 100 * now.process.processor_seconds) }],
  ["Connected clients", "", {
    streams: metric("quorumscale_streams"),
    connections: metric("quorumscale_noise_connections"),
  }],
  ["Write latency", " ms", {
    "commit (leader)": milliseconds("quorumscale_commit_seconds"),
    disk: milliseconds("quorumscale_store_sync_seconds"),
    apply: milliseconds("quorumscale_apply_seconds"),
  }],
  ["Writes applied", " /s", { entries: rate(metric("quorumscale_apply_batch_entries_sum")) }],
  ["Relay traffic", " KiB/s", {
    "from clients": rate(now => metric('quorumscale_derp_bytes_total{direction="in"}')(now) / 1024),
    "to clients": rate(now => metric('quorumscale_derp_bytes_total{direction="out"}')(now) / 1024),
  }],
  ["Threads", "", { threads: now => now.process.threads }],
  ["Open files", "", { files: now => now.process.open_files }],
];

const state = document.querySelector(".state");
// The time and values of each sample. The values are null if the request failed.
const history = [];
let before = null, cursorPosition = null;

const graphs = GRAPHS.map(([title, unit, lines]) => {
  const section = document.createElement("section");
  const names = Object.keys(lines);
  section.innerHTML = `<h2>${title}</h2><p class="values">` +
    names.map((name, n) => `<span class="${CLASSES[n]}">${name} <b></b></span>`).join("") +
    `</p><div class="plot"><span></span><svg viewBox="0 0 ${SIZE} ${SIZE}" preserveAspectRatio="none" aria-hidden="true">` +
    names.map((_, n) => `<path class="${CLASSES[n]}"/>`).join("") + `<path class="cursor"/></svg></div>`;
  document.querySelector(".graphs").append(section);
  const plot = section.querySelector(".plot");
  // Show the cursor at the same time in all graphs.
  plot.addEventListener("pointermove", event => {
    const { left, width } = plot.getBoundingClientRect();
    cursorPosition = (event.clientX - left) / width;
    draw();
  });
  plot.addEventListener("pointerleave", () => { cursorPosition = null; draw(); });
  return {
    unit, lines: Object.values(lines), values: section.querySelectorAll("b"), top: plot.querySelector("span"),
    paths: section.querySelectorAll("path:not(.cursor)"), cursor: section.querySelector(".cursor"),
  };
});

const number = value =>
  value.toLocaleString("en", { maximumFractionDigits: value >= 100 || Number.isInteger(value) ? 0 : value >= 10 ? 1 : 2 });

// Rounds up to 1, 2, 5, 10, 20, 50 and so on.
const ceiling = value => {
  const power = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 5, 10].map(step => step * power).find(step => step >= value) || 1;
};

function draw() {
  const samples = history.filter(sample => sample.values);
  if (!samples.length) return;
  const newest = history.at(-1).time;
  const span = 1000 * Math.max(MIN_SPAN, Math.min(MAX_SPAN, (newest - history[0].time) / 1000));
  const x = sample => SIZE * (1 - (newest - sample.time) / span);
  const distance = sample => Math.abs(x(sample) - SIZE * cursorPosition);
  const hovered = cursorPosition === null ? null : samples.reduce((a, b) => distance(a) < distance(b) ? a : b);
  graphs.forEach((graph, index) => {
    const values = line => samples.map(sample => sample.values[index][line]).filter(value => value !== null);
    const top = ceiling(Math.max(0, ...graph.lines.flatMap((_, line) => values(line))) || 1);
    graph.top.textContent = number(top) + graph.unit;
    graph.cursor.setAttribute("d", hovered ? `M${x(hovered)} 0V${SIZE}` : "");
    graph.lines.forEach((_, line) => {
      let path = "", gap = true;
      for (const sample of history) {
        const value = sample.values ? sample.values[index][line] : null;
        if (value !== null) {
          const point = `${x(sample).toFixed(1)} ${(SIZE * (1 - 0.98 * value / top)).toFixed(1)}`;
          // Draw an isolated point as a dot.
          path += gap ? `M${point}h.1` : `L${point}`;
          gap = false;
        }
        gap ||= !sample.values;
      }
      graph.paths[line].setAttribute("d", path);
      // Show the last known value for a series that has gaps.
      const value = hovered ? hovered.values[index][line] : values(line).at(-1) ?? null;
      graph.values[line].textContent = value === null ? "–" : number(value) + graph.unit;
    });
  });
}

function showStatus(stats) {
  const { uptime_seconds: up } = stats.process;
  const [unit, seconds] = up < 7200 ? ["min", 60] : up < 172800 ? ["h", 3600] : ["days", 86400];
  const quorum = metric("quorumscale_cluster_quorum")(stats) === 1;
  const leads = metric("quorumscale_cluster_leads")(stats) === 1;
  state.className = quorum ? "state" : "state bad";
  state.textContent = `${quorum ? "Quorum available" : "No quorum"}, ${leads ? "leader" : "not the leader"}, up for ${Math.floor(up / seconds)} ${unit}.`;
}

async function poll() {
  const startedAt = Date.now();
  try {
    const query = location.search ? location.search + "&now" : "?now";
    // A relative URL would inherit an API key in the page's URL, which fetch rejects.
    const url = location.origin + location.pathname + query;
    const response = await fetch(url, { cache: "no-store", signal: AbortSignal.timeout(TIMEOUT) });
    if (!response.ok) throw new Error(await response.text());
    const now = await response.json();
    // The counters reset when the server restarts.
    if (before && before.process.uptime_seconds >= now.process.uptime_seconds) before = null;
    const values = graphs.map(({ lines }) => lines.map(line => {
      const value = before || line.length === 1 ? line(now, before) : null;
      return Number.isFinite(value) ? value : null;
    }));
    before = now;
    history.push({ time: startedAt, values });
    showStatus(now);
  } catch (error) {
    if (before || !history.length) {
      state.className = "state bad";
      state.textContent = `No response since ${new Date(startedAt).toLocaleTimeString()}. Retrying. (${error.message.trim()})`;
    }
    before = null;
    history.push({ time: startedAt, values: null });
  }
  while (startedAt - history[0].time > MAX_SPAN * 1000) history.shift();
  draw();
  setTimeout(poll, Math.max(0, INTERVAL - (Date.now() - startedAt)));
}
poll();
}
