// Draws status.json every two seconds while the page is visible. Whatever comes from the server
// enters the document as a text node, never as markup.
"use strict";

const POLL_MS = 2000;
const TIMEOUT_MS = 7000;
const GAP_MS = 15000; // points further apart are not connected
const MANY_RANKS = 24; // beyond it, each rank is a small square
const WORST_RANKS = 8; // and only so many also get a tile
const MANY_DRIVES = 256;
const TONES = ["critical", "warning", "notice", "good"];

// --- elements and numbers ---

function el(tag, classes, ...children) {
  const node = document.createElement(tag);
  node.className = classes;
  node.append(...children.filter((child) => child !== null));
  return node;
}

function svg(tag, attributes, ...children) {
  const node = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
  node.append(...children);
  return node;
}

// An unchanged part is left alone, so that a selection in it survives.
function show(id, ...children) {
  const old = document.getElementById(id);
  const fresh = old.cloneNode(false);
  fresh.append(...children);
  if (!fresh.isEqualNode(old)) old.replaceChildren(...fresh.childNodes);
}

function scaled(value, units) {
  let unit = 0;
  for (; value >= 999.5 && unit < units.length - 1; unit++) value /= 1000;
  return `${Number(value.toPrecision(value < 1 ? 1 : 3))}${units[unit]}`;
}
const bytes = (value) => scaled(value, [" B", " kB", " MB", " GB", " TB", " PB", " EB"]);
const count = (value) => scaled(value, ["", " k", " M", " G"]);
const latency = (ns) => scaled(ns, [" ns", " µs", " ms", " s"]);
const percent = (part) => `${Math.max(0, Math.floor(part * 100))} %`;
const plural = (number, noun) => `${number} ${noun}${number === 1 ? "" : "s"}`;
const clock = (ms) => new Date(ms).toLocaleTimeString([], { hourCycle: "h23" });

function duration(seconds) {
  if (seconds < 90) return `${seconds} s`;
  const minutes = Math.round(seconds / 60);
  return minutes < 90 ? `${minutes} min` : `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
}

// --- health ---

function drawHealth(problems, summary) {
  const tone = problems.length > 0 ? problems[0].severity : "good";
  const verdicts = { critical: "The system needs attention now", warning: "The system needs attention" };
  const verdict = problems[0]?.verdict ?? verdicts[tone] ?? "The system is healthy";
  document.getElementById("health").className = `card ${tone}`;
  document.title = `${verdict} · DAOS`;
  show("verdict", verdict);
  show("summary", summary);
  show("problems", ...problems.map((problem) => el("li", problem.severity,
    el("span", "badge", problem.severity),
    el("p", "", problem.text),
    problem.hosts ? el("p", "dim", problem.hosts) : null,
    problem.command ? el("code", "", problem.command) : null,
    problem.effects?.length > 0 ? el("div", "effects", ...problem.effects.map((effect) => el("p", effect.severity,
      effect.text, effect.command ? " Or run " : null, effect.command ? el("code", "", effect.command) : null))) : null)));
}

function summaryOf(status) {
  if (!status.service_up) return "Only the engines of this server are known";
  const serving = status.ranks.filter((rank) => toneOfRank(rank) === "good").length;
  const pools = status.pools ? ` · ${plural(status.pools.length, "pool")}` : "";
  const clients = status.client_nodes === null ? "" : ` · ${plural(status.client_nodes, "client node")}`;
  return `${serving} of ${plural(status.ranks.length, "rank")} in service${pools}${clients}`;
}

// --- plots ---

const PLOTS = [
  { title: "Requests", key: "requests", format: (value) => `${count(value)}/s`, least: 10 },
  { title: "Bandwidth", key: "bytes", format: (value) => `${bytes(value)}/s`, least: 1e4 },
  { title: "Latency", note: "median; dashed: 99th percentile", key: "p50_ns", tail: "p99_ns", format: latency },
];
const SIDES = ["read", "write"];

// Latencies differ by orders of magnitude, so their axis is logarithmic.
function axisOf(plot, values) {
  if (plot.tail) {
    const exponents = values.length > 0 ? values.map((value) => Math.log10(Math.max(value, 1e3))) : [4, 6];
    const low = Math.floor(Math.min(...exponents));
    const decades = Math.max(1, Math.ceil(Math.max(...exponents) - low));
    return {
      ticks: Array.from({ length: decades + 1 }, (_, i) => 10 ** (low + i)),
      place: (value) => (Math.log10(Math.max(value, 1e3)) - low) / decades,
    };
  }
  const most = Math.max(plot.least, ...values);
  const power = 10 ** Math.floor(Math.log10(most));
  const top = [1, 2, 3, 4, 6, 8, 10].find((factor) => factor * power >= most) * power;
  return { ticks: [0, top / 2, top], place: (value) => value / top };
}

function pathOf(history, valueOf, x, y) {
  let path = "";
  let last = null;
  for (const point of history) {
    const value = valueOf(point);
    if (value !== null) {
      const at = `${x(point.time_ms).toFixed(1)} ${y(value).toFixed(1)}`;
      path += last !== null && point.time_ms - last <= GAP_MS ? `L${at}` : `M${at}l0 0`;
    }
    last = value === null ? null : point.time_ms;
  }
  return path;
}

function chart(plot, status, width) {
  const [left, top, bottom] = [66, 8, 120];
  const age = status.time_ms - (status.history[0]?.time_ms ?? status.time_ms);
  const minutes = [1, 2, 5].find((most) => age <= most * 60000) ?? 5;
  const keys = plot.tail ? [plot.tail, plot.key] : [plot.key];
  const values = status.history.flatMap((point) => SIDES.flatMap((side) => keys.map((key) => point[side][key])));
  const axis = axisOf(plot, values.filter((value) => value !== null));
  const x = (ms) => width - 2 - (status.time_ms - ms) / (minutes * 60000) * (width - 2 - left);
  const y = (value) => bottom - axis.place(value) * (bottom - top);
  return svg("svg", { role: "img", "aria-label": `${plot.title} over the last ${plural(minutes, "minute")}` },
    ...axis.ticks.flatMap((tick) => [
      svg("line", { x1: left, x2: width, y1: y(tick), y2: y(tick) }),
      svg("text", { x: left - 6, y: y(tick) + 4, "text-anchor": "end" }, tick === 0 ? "0" : plot.format(tick))]),
    svg("text", { x: left, y: bottom + 16 }, `${minutes} min ago`),
    svg("text", { x: width, y: bottom + 16, "text-anchor": "end" }, "now"),
    ...keys.flatMap((key) => SIDES.map((side) => svg("path", {
      class: key === plot.tail ? `${side} tail` : side,
      d: pathOf(status.history, (point) => point[side][key], x, y),
    }))));
}

function drawPlots(status) {
  const last = status.history.at(-1);
  const now = last && status.time_ms - last.time_ms <= GAP_MS ? last : null;
  const cards = PLOTS.map((plot) => el("div", "card",
    el("div", "row", el("h2", "", plot.title), el("span", "dim", plot.note ?? "")),
    el("div", "legend", ...SIDES.map((side) => {
      const value = now?.[side][plot.key] ?? null;
      return el("span", side, `${side} `, el("b", "", value === null ? "–" : plot.format(value)));
    }))));
  document.getElementById("plots").replaceChildren(...cards);
  cards.forEach((card, i) => card.append(chart(PLOTS[i], status, card.lastChild.clientWidth)));
}

// --- pools ---

function meter(tone, title, text, part, fullest) {
  const fill = (classes, width) => {
    const node = el("div", classes);
    node.style.width = `${Math.min(100, Math.max(0, width * 100)).toFixed(1)}%`;
    return node;
  };
  return el("div", `meter ${tone}`,
    el("div", "row", el("span", "", title), el("span", "dim", text)),
    part === null ? null : el("div", "bar", fill("fullest", fullest), fill("", part)));
}

function tierMeter(tier) {
  const tone = tier.fullest >= 0.99 ? "critical" : tier.fullest >= 0.9 ? "warning" : "good";
  const size = tier.size - (tier.reserve ?? 0), used = size - tier.free;
  const reserve = tier.reserve ? ` · ${bytes(tier.reserve)} reserved for rebuilds` : "";
  return meter(tone, `${tier.name === "scm" ? "Metadata" : "Bulk"}: ${bytes(used)} of ${bytes(size)}`,
    `emptiest target ${percent(tier.emptiest)}, fullest ${percent(tier.fullest)}${reserve}`, used / size, tier.fullest);
}

function rebuildMeter(rebuild) {
  if (rebuild.state === "idle") return null;
  const copied = `${bytes(rebuild.bytes)} copied`;
  if (rebuild.state !== "busy") return el("p", "meter dim", `Rebuild ${rebuild.state}: ${copied}`);
  const known = rebuild.seconds_left > 0;
  return meter("notice", `Rebuild: ${known ? `about ${duration(rebuild.seconds_left)} left` : "time left not known yet"}`,
    `${copied} in ${duration(rebuild.seconds)}`, known ? rebuild.seconds / (rebuild.seconds + rebuild.seconds_left) : 0, 0);
}

function poolCard(pool, problems) {
  const busy = pool.rebuild.state === "busy";
  const worst = ["critical", "warning"].find((severity) =>
    problems.some((one) => one.severity === severity && [pool.label, pool.uuid].includes(one.pool)));
  const state = pool.degraded ? "degraded" : busy ? "rebuilding" : worst ?? "normal";
  const tone = worst ?? (pool.degraded ? "warning" : busy ? "notice" : "good");
  const name = el("h3", "", pool.label, " ",
    el("span", "dim", `${pool.targets - pool.disabled_targets} of ${plural(pool.targets, "target")} on ${plural(pool.ranks, "rank")}`));
  name.title = pool.uuid;
  return el("div", "pool", el("div", "row", name, el("span", `badge ${tone}`, state)),
    pool.rd_fac === undefined ? null : el("p", "meter dim", `rd_fac ${pool.rd_fac} · ${bytes(pool.usable_bytes)} usable for files`),
    ...pool.tiers.map(tierMeter), rebuildMeter(pool.rebuild));
}

function drawPools(pools, problems) {
  if (pools?.length > 0) show("pools", ...pools.map((pool) => poolCard(pool, problems)));
  else show("pools", el("p", "none dim", pools ? "There is no pool yet. Create one with dmg pool create." : "The pools are not known."));
}

// --- jobs ---

// The bar shows a job's part of the load, in which a request counts as 64 KiB.
function drawJobs(rows) {
  const load = (row) => row.bytes_per_second + 65536 * row.requests_per_second;
  const total = rows?.reduce((sum, row) => sum + load(row), 0) || 1;
  if (!(rows?.length > 0)) show("jobs", el("p", "none dim", rows ? "No job has sent a request in the last seconds." : "The jobs are not known."));
  else show("jobs", ...rows.map((row) => meter(row.limited ? "notice" : "good",
    el("span", "", el("bdi", "", row.job || "No job id"), row.user ? ` · ${row.user}` : null, row.limited ? " · limited" : null),
    [`${count(row.requests_per_second)} requests/s`, `${bytes(row.bytes_per_second)}/s`, `${latency(row.wait_seconds * 1e9)} each`,
      `${count(row.in_flight)} in flight`].join(" · "), load(row) / total, 0)));
}

// --- usage ---

// The bar shows how much of a quota is used, so a row without one has none.
function usageMeter(row) {
  const parts = [row.quota_bytes && row.bytes / row.quota_bytes, row.quota_files && row.files / row.quota_files];
  const part = Math.max(...parts);
  const limited = row.quota_bytes || row.quota_files;
  const of = (text, limit, format) => (limit ? `${text} of ${format(limit)}` : text);
  const files = row.files === null ? "" : ` · ${of(count(row.files), row.quota_files, count)} files`;
  const place = row.type === "directory" ? `${row.pool}/${row.container}` : row.pool;
  return meter(part >= 1 ? "critical" : part >= 0.9 ? "warning" : "good",
    `${row.name === undefined ? `A ${row.type}` : `${row.type} ${row.name}`} in ${place}`,
    of(bytes(row.bytes), row.quota_bytes, bytes) + files + (limited ? "" : " · no quota"), limited ? part : null, 0);
}

function drawUsage(rows) {
  if (!(rows?.length > 0)) show("usage", el("p", "none dim", rows ? "There is no container yet." : "The usage is not known."));
  else show("usage", ...rows.map(usageMeter),
    el("p", "meter dim", "Sizes are raw: they include replicas, parity, metadata and all that snapshots hold."));
}

// --- ranks ---

function stateOfRank(rank) {
  if (rank.device_fault) return "device fault";
  if (rank.silent && rank.state === "joined") return "no answer";
  return { awaitformat: "not formatted", adminexcluded: "excluded by admin" }[rank.state] ?? rank.state;
}

function toneOfRank(rank) {
  return { joined: "good", starting: "notice", ready: "notice" }[stateOfRank(rank)] ?? "critical";
}

function titleOfRank(rank) {
  return [`Rank ${rank.rank}: ${stateOfRank(rank)}`, rank.reason || rank.trouble, rank.fault_domain, `server ${rank.server}`,
    plural(rank.targets, "target")].filter(Boolean).join("\n");
}

// The worst come first. A rank that serves has a warning if a finding names it.
function judgedRanks(status) {
  const troubles = new Map(status.problems.filter((problem) => problem.severity !== "notice").reverse()
    .flatMap((problem) => (problem.ranks ?? []).map((rank) => [rank, problem.kind.replaceAll("_", " ")])));
  const compare = new Intl.Collator([], { numeric: true }).compare;
  return status.ranks.map((rank) => {
    const trouble = toneOfRank(rank) === "good" ? troubles.get(rank.rank) : undefined;
    return { ...rank, trouble, tone: trouble ? "warning" : toneOfRank(rank) };
  }).sort((a, b) => TONES.indexOf(a.tone) - TONES.indexOf(b.tone) || compare(a.fault_domain, b.fault_domain) || a.rank - b.rank);
}

function rankTile(rank, place) {
  const role = rank.leader ? " · leader" : rank.replica ? " · replica" : "";
  const tile = el("div", `rank ${rank.tone}`,
    el("div", "row", el("b", "", `Rank ${rank.rank}`), el("span", "state", stateOfRank(rank))),
    el("div", "dim", place + role),
    el("div", "dim", rank.reason || rank.trouble || (rank.rates ? `${count(rank.rates.requests)}/s · ${bytes(rank.rates.bytes)}/s` : "–")));
  tile.title = titleOfRank(rank);
  return tile;
}

// Ranks are grouped by their domain's parent, such as the rack. Each tile names the last level.
function fewRanks(ranks) {
  const groups = new Map();
  for (const rank of ranks) {
    const cut = rank.fault_domain.lastIndexOf("/");
    const [group, place] = cut > 0 ? [rank.fault_domain.slice(0, cut), rank.fault_domain.slice(cut + 1)] : [rank.fault_domain, ""];
    if (!groups.has(group)) groups.set(group, []);
    groups.get(group).push(rankTile(rank, place || plural(rank.targets, "target")));
  }
  return [el("div", "domains", ...[...groups].map(([group, tiles]) =>
    el("div", tiles.length > 1 ? "domain wide" : "domain", el("h3", "dim", group), el("div", "tiles", ...tiles))))];
}

function manyRanks(ranks) {
  const bad = ranks.filter((rank) => rank.tone !== "good");
  const squares = el("div", "squares", ...ranks.map((rank) => Object.assign(el("span", rank.tone), { title: titleOfRank(rank) })));
  const servers = new Set(ranks.map((rank) => rank.server)).size;
  const leader = ranks.find((rank) => rank.leader);
  squares.style.setProperty("--side", `${Math.min(20, Math.max(3, Math.floor(Math.sqrt(90000 / ranks.length)) - 1))}px`);
  return [el("p", "dim", `${plural(ranks.length, "rank")} on ${plural(servers, "server")} · ${bad.length} with trouble`,
    leader ? ` · rank ${leader.rank} is the leader` : null),
  el("div", "tiles worst", ...bad.slice(0, WORST_RANKS).map((rank) => rankTile(rank, rank.fault_domain))), squares];
}

function drawRanks(status) {
  show("ranks", ...(status.ranks.length > MANY_RANKS ? manyRanks : fewRanks)(judgedRanks(status)));
}

function drawEncryption({ ranks, fabric_note: note }) {
  const known = ranks.filter((rank) => rank.encryption);
  const extent = (part) => {
    const nr = known.filter((rank) => rank.encryption[part]).length;
    return nr === 0 ? "not encrypted" : nr === ranks.length ? "encrypted" : `encrypted on ${nr} of ${ranks.length} ranks`;
  };
  show("encryption", known.length > 0 ? `Storage: ${extent("storage")} · Fabric: ${extent("fabric")}${note ? `, because ${note}` : ""}` : "");
}

// --- drives ---

// Those with trouble come first. A large system lists only some of the others.
function drawDrives(ranks) {
  const tones = { normal: "good", failed: "critical" };
  const drives = ranks.flatMap((rank) => (rank.drives ?? []).map((drive) => ({ ...drive, rank, tone: tones[drive.state] ?? "warning" })))
    .sort((a, b) => TONES.indexOf(a.tone) - TONES.indexOf(b.tone));
  const bad = drives.filter((drive) => drive.tone !== "good").length;
  const unknown = ranks.filter((rank) => rank.drives === null).length;
  show("drive-count", `${plural(drives.length, "drive")} · ${bad} with trouble`, unknown > 0 ? ` · those of ${plural(unknown, "rank")} are not known` : "");
  show("drives", ...drives.slice(0, Math.max(bad, MANY_DRIVES)).map((drive) => el("tr", drive.tone,
    ...[drive.rank.fault_domain, `rank ${drive.rank.rank}`, drive.path, drive.roles, drive.state].map((text) => el("td", "", text)))));
}

// --- events ---

// The logs name a pool by its uuid, or by the first part of that.
function drawEvents(status) {
  const labels = new Map((status.pools ?? []).map((pool) => [pool.uuid.slice(0, 8), pool.label]));
  const named = (text) => text.replace(/\bpool ([0-9a-f]{8})(-[0-9a-f-]{27})?/g,
    (whole, id) => (labels.has(id) ? `pool ${labels.get(id)}` : whole));
  const day = (ms) => new Date(ms).toLocaleDateString();
  show("events", ...status.events.map((event) => el("tr", event.severity,
    el("td", "", (day(event.time_ms) === day(status.time_ms) ? "" : `${day(event.time_ms)} `) + clock(event.time_ms)),
    el("td", "", event.source),
    el("td", "", named(event.text)))));
}

// --- polling ---

let shown = null;

function draw(status) {
  shown = status;
  show("system", status.system);
  show("source", `${status.server} · release ${status.release} · API ${status.version} · ${clock(status.time_ms)}`);
  document.getElementById("details").className = "";
  drawHealth(status.causes, summaryOf(status));
  drawPlots(status);
  drawPools(status.pools, status.problems ?? []);
  drawJobs(status.jobs);
  drawUsage(status.usage);
  drawRanks(status);
  drawEncryption(status);
  drawDrives(status.ranks);
  drawEvents(status);
}

function drawNoAnswer() {
  document.getElementById("details").className = "stale";
  drawHealth([{
    severity: "critical",
    verdict: "The server does not answer",
    text: "Check that daos_server is running, or open the page of another server.",
    command: "dmg system query",
  }], shown ? `The figures below are from ${clock(shown.time_ms)}` : "");
}

async function poll() {
  if (!document.hidden || shown === null) {
    const status = await fetch("status.json", { signal: AbortSignal.timeout(TIMEOUT_MS) })
      .then((response) => response.json()).catch(() => null);
    if (status) draw(status);
    else drawNoAnswer();
  }
  setTimeout(poll, POLL_MS);
}

window.addEventListener("resize", () => shown && drawPlots(shown));
poll();
