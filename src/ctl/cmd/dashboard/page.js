// The dashboard asks its server (dashboard_api.c) again and again, and shows what it hears.
// Whatever comes from the cluster reaches the page through setText() alone, so it stays text.

const REFRESH_MS = 1000;
const REST_FACTOR = 40; // after a slow answer the page rests so many times as long, to spare the leader
const REST_MAX_MS = 10000;
const SAMPLES = 120; // points of a graph
const TOAST_MS = 8000;
const INDENT_MAX = 12; // levels; without a limit, a deeply nested body would take gigabytes

const $ = (id) => document.getElementById(id);

const view = {
  tube: "", // the chosen tube's name; the address has it behind the #
  chosen: null, // its numbers, while it exists
  grep: "", // the text that its jobs are searched for
  found: null, // the promise of that search's page, which is too costly to load every second
  pages: [0], // where each page of its jobs begins, up to the one that is shown
  next: 0, // where the page after that begins; 0: there is none
  samples: [], // {at, total, tubes} of past answers, the oldest first
};

async function api(method, name, args) {
  const response = await fetch(`${name}?${new URLSearchParams(args)}`, { method }).catch(() => {
    throw new Error("'coolbeans dashboard' does not reply. Start it again and open its new address.");
  });
  if (!response.ok) {
    const text = await response.text();
    throw new Error(text.charAt(0).toUpperCase() + text.slice(1));
  }
  return response.json();
}

// ---- words ----

const number = (n) => n.toLocaleString("en", { maximumFractionDigits: n < 10 ? 1 : 0 });
const count = (n, noun) => `${number(n)} ${noun}${n === 1 ? "" : "s"}`;

function time(ms) {
  const [s, m, h, d] = [1, 60, 3600, 86400].map((unit) => Math.floor(ms / 1000 / unit));
  if (d) return `${d}d ${h % 24}h`;
  if (h) return `${h}h ${m % 60}m`;
  return m ? `${m}m ${s % 60}s` : `${s}s`;
}

// Changes only the white space between tokens. JSON.stringify would also round large numbers.
function indentJson(text) {
  try {
    JSON.parse(text);
  } catch {
    return text;
  }
  let depth = 0;
  const newLine = (step) => `\n${"  ".repeat(Math.min((depth += step), INDENT_MAX))}`;
  return text.replace(/"(?:\\.|[^"\\])*"|[{[][ \n]*[}\]]|[{}[\],: \n]/g, (token) => {
    if (token.length > 1) return token;
    if ("{[,".includes(token)) return token + newLine(token === "," ? 0 : 1);
    if ("}]".includes(token)) return newLine(-1) + token;
    return token === ":" ? ": " : "";
  });
}

// ---- drawing ----

// Text that has not changed is left alone: it may be selected, or be read aloud again.
function setText(element, value) {
  if (element.textContent !== String(value)) element.textContent = value;
}

function fill(row, values) {
  for (const element of row.querySelectorAll("[data-text]")) {
    setText(element, values[element.dataset.text]);
    element.classList.toggle("zero", ["0", "–"].includes(element.textContent));
  }
}

// Gives `parent` one copy of a template for each item. Rows are kept by key, and so is the focus.
function drawRows(parent, template, items, keyOf, draw) {
  const focused = document.activeElement;
  const old = new Map([...parent.children].map((row) => [row.dataset.key, row]));
  const rows = items.map((item) => {
    const key = String(keyOf(item));
    const row = old.get(key) ?? $(template).content.firstElementChild.cloneNode(true);
    old.delete(key);
    row.dataset.key = key;
    draw(row, item);
    return row;
  });
  old.forEach((row) => row.remove());
  rows.forEach((row, i) => {
    if (parent.children[i] !== row) parent.insertBefore(row, parent.children[i] ?? null);
  });
  if (focused !== document.activeElement) focused.focus({ preventScroll: true });
}

// From the first sample to now, and from zero to the greatest value.
function drawGraph(row, valueOf) {
  const known = view.samples.filter((sample) => valueOf(sample) !== undefined);
  const begin = view.samples[0].at;
  const length = view.samples.at(-1).at - begin || 1;
  const top = Math.max(1, ...known.map(valueOf));
  const points = known.map((sample) => [(100 * (sample.at - begin)) / length, 24 - (22 * valueOf(sample)) / top]);
  const area = points.length ? [[points[0][0], 24], ...points, [points.at(-1)[0], 24]] : [];
  row.querySelector("polyline").setAttribute("points", points.join(" "));
  row.querySelector("polygon").setAttribute("points", area.join(" "));
}

function drawVerdict(tone, text, troubles) {
  $("verdict").className = tone;
  setText($("verdict"), text);
  setText($("trouble"), troubles.join("\n"));
}

function drawCluster({ members, survives, puts_refused, problem }) {
  const troubles = members.filter((m) => m.trouble).map((m) => `${m.name}: ${m.trouble}`);
  const cause = problem || (puts_refused && "the disks are nearly full");
  const verdict = `Survives ${survives ? count(survives, "failure") : "no failure"}`;
  if (cause) drawVerdict("bad", "Not accepting puts", [`Cause: ${cause}`, ...troubles]);
  else drawVerdict(survives ? "good" : "weak", verdict, troubles);
  drawRows($("members"), "member", members, (m) => m.name, (row, m) => {
    const role = m.role === "voter" ? "follows" : m.role;
    fill(row, { name: m.name, role: m.leads ? "leads" : m.trouble ? "unhealthy" : role });
    row.className = m.trouble ? "bad" : "good";
  });
}

function drawTotals(total) {
  const cards = [
    ["ready", "Ready", number],
    ["reserved", "Reserved", number],
    ["delayed", "Delayed", number],
    ["buried", "Buried", number],
    ["oldest_ready_ms", "Oldest ready", (ms) => (total.ready ? time(ms) : "–")],
  ];
  drawRows($("totals"), "total", cards, ([key]) => key, (row, [key, label, format]) => {
    fill(row, { label, value: format(total[key]) });
    row.className = key;
    drawGraph(row, (sample) => sample.total[key]);
  });
}

function drawTubes({ tubes, matches }) {
  drawRows($("tube-rows"), "tube-row", tubes, (tube) => tube.name, (row, tube) => {
    fill(row, {
      name: tube.name,
      held: tube.pause_left_ms ? "paused" : tube.ready && tube.throttle ? "throttled" : "",
      ready: number(tube.ready),
      reserved: number(tube.reserved),
      delayed: number(tube.delayed),
      buried: number(tube.buried),
      oldest: tube.ready ? time(tube.oldest_ready_ms) : "–",
    });
    Object.assign(row.querySelector("a"), { href: `#${tube.name}`, title: tube.name });
    row.setAttribute("aria-current", tube.name === view.tube);
    row.onclick = () => (location.hash = tube.name);
    drawGraph(row, (sample) => sample.tubes.get(tube.name)?.ready);
  });
  const more = matches > tubes.length ? `${tubes.length} of ${number(matches)} tubes. Search for the others.` : "";
  setText($("tubes-note"), matches ? more : "No tube has that in its name.");
}

function factsOf(tube) {
  const facts = [`${number(tube.watching)} watching`];
  const recent = view.samples.slice(-5).filter((sample) => sample.tubes.has(tube.name));
  if (recent.length > 1) {
    const [before, now] = [recent[0], recent.at(-1)];
    const growth = (key) => Math.max(0, now.tubes.get(tube.name)[key] - before.tubes.get(tube.name)[key]);
    facts.push(...["puts", "deletes"].map((key) => `${number((1000 * growth(key)) / (now.at - before.at))} ${key}/s`));
  }
  if (tube.pause_left_ms) facts.push(`paused for ${time(tube.pause_left_ms)}`);
  return facts.join(" · ");
}

function whyJobsWait(tube, policy) {
  if (tube.pause_left_ms) return "the tube is paused";
  if (tube.throttle === "expire") return "expired jobs are being removed first";
  if (tube.throttle) return `the tube is at its limit of ${tube.throttle}=${policy[tube.throttle]?.value ?? "?"}`;
  if (!tube.watching) return "no worker watches the tube";
  return tube.waiting ? "" : "no worker is waiting for a job";
}

function describeActions([pattern, counts]) {
  const actions = Object.entries(counts).filter(([, n]) => n > 0).map(([action, n]) => `${action} ${number(n)}`);
  return actions.length ? [`Actions of the policy ${pattern}: ${actions.join(", ")}.`] : [];
}

function drawPolicy(tube, { policy = {}, counts = {} }) {
  setText($("policy-actions"), Object.entries(counts).flatMap(describeActions).join(" "));
  drawRows($("policy"), "setting", Object.entries(policy), ([key]) => key, (row, [key, { value, pattern }]) => {
    fill(row, { setting: `${key}=${value}` });
    row.title = `Set for ${pattern}`;
  });
  const cause = tube?.ready ? whyJobsWait(tube, policy) : "";
  setText($("waiting"), cause && `Ready jobs wait because ${cause}.`);
}

function drawChosen(tube) {
  const state = $("state").value;
  view.chosen = tube;
  setText($("tube-facts"), tube ? factsOf(tube) : "");
  setText($("pause"), tube?.pause_left_ms ? "Resume" : "Pause");
  setText($("clear"), `Clear${state === "any" ? "" : ` ${state}`}${view.grep && " matches"}`);
  setText($("redrive"), view.grep ? "Redrive matches" : "Redrive");
  $("pause").disabled = !tube;
  $("clear").disabled = !tube || state === "reserved";
  $("kick-buried").disabled = !tube?.buried || Boolean(view.grep); // it would ignore the search
  $("redrive").disabled = !tube;
}

function drawJobs({ jobs, next }, whenEmpty) {
  drawRows($("job-rows"), "job-row", jobs, (job) => job.id, (row, job) => {
    fill(row, { ...job, age: time(job.age_ms) });
    row.className = job.state;
    row.onclick = action(() => openJob(job.id));
  });
  view.next = next;
  setText($("jobs-note"), !jobs.length ? whenEmpty : view.grep && "Search results do not refresh. Press Enter to search again.");
  $("next").disabled = !next;
  $("previous").disabled = view.pages.length === 1;
  $("pages").hidden = $("next").disabled && $("previous").disabled;
}

// ---- keeping up to date ----

const NO_JOBS = { jobs: [], next: 0 };

function remember({ total, tubes, chosen }) {
  const at = performance.now();
  if (at - view.samples.at(-1)?.at < REFRESH_MS) return;
  const byName = new Map([...tubes, chosen].filter(Boolean).map((tube) => [tube.name, tube]));
  view.samples = [...view.samples, { at, total, tubes: byName }].slice(-SAMPLES);
}

function loadJobs() {
  const { tube, grep } = view;
  const query = { tube, grep, state: $("state").value, order: $("order").value, from: view.pages.at(-1) };
  if (!grep) return api("GET", "jobs", query);
  return (view.found ??= api("GET", "jobs", query).catch((error) => {
    view.found = null;
    throw error;
  }));
}

async function load() {
  const { tube, grep } = view;
  const overview = await api("GET", "overview", { tube, filter: $("filter").value.trim(), sort: $("sort").value });
  const policy = overview.chosen ? await api("GET", "policy", { tube }) : {};
  const page = overview.chosen && tube === view.tube ? await loadJobs() : NO_JOBS;
  if (tube !== view.tube || grep !== view.grep) return;
  remember(overview);
  if (overview.cluster) drawCluster(overview.cluster);
  drawTotals(overview.total);
  drawTubes(overview);
  drawChosen(overview.chosen);
  drawPolicy(overview.chosen, policy);
  const none = grep ? `No job here contains “${grep}”.` : "No jobs here.";
  drawJobs(page, overview.chosen ? none : "There is no such tube now: it has neither jobs nor clients.");
}

// Cuts the rest between two loads short.
let refresh = () => {};

async function keepLoading() {
  let tookBefore = 0;
  for (;;) {
    const wanted = new Promise((resolve) => (refresh = resolve));
    const began = performance.now();
    let took = 0;
    try {
      await load();
      took = performance.now() - began;
      document.body.classList.remove("stale");
    } catch (error) {
      drawVerdict("bad", "No answer", [error.message]);
      document.body.classList.add("stale");
    }
    // One slow answer is a failover; two are a large cluster.
    const rest = Math.min(REST_MAX_MS, Math.max(REFRESH_MS, REST_FACTOR * Math.min(took, tookBefore)));
    const timer = document.hidden ? null : setTimeout(refresh, rest);
    tookBefore = took;
    await wanted;
    clearTimeout(timer);
  }
}

// ---- what a person does ----

let toastTimer;

// Makes a handler of `work`, which returns the sentence to show, if any.
function action(work) {
  return async () => {
    const outcome = await work().catch((error) => error.message);
    if (outcome) view.found = null;
    setText($("toast"), outcome ?? "");
    clearTimeout(toastTimer);
    toastTimer = setTimeout(() => setText($("toast"), ""), TOAST_MS);
    refresh();
  };
}

// Resolves to the value of the button that closed it; "" for Escape.
function showDialog(dialog) {
  dialog.returnValue = "";
  dialog.showModal();
  // The event of the last closing may come late, when the dialog is open again.
  return new Promise((resolve) => (dialog.onclose = () => dialog.open || resolve(dialog.returnValue)));
}

async function agrees(verb, what, effect) {
  setText($("question-title"), `${verb} ${what}?`);
  setText($("question-effect"), effect);
  setText($("yes"), verb);
  $("yes").classList.toggle("danger", verb === "Delete");
  $("pause-time").hidden = verb !== "Pause";
  return (await showDialog($("question"))) === "yes";
}

const FAILURES = { ttr: "TTR expired", disconnect: "worker disconnected", release: "released", expired: "job expired" };

function drawJob(job) {
  const long = {
    "Failed attempts": job.attempts,
    "Last failure": FAILURES[job.last_failure],
    "Dead-lettered from": job.origin,
    "Held by client": job.holder,
    "Through proxy": job.holder_proxy,
  };
  const facts = Object.entries({
    State: job.state,
    Priority: job.priority,
    Age: time(job.age_ms),
    "Time left": job.left_ms ? time(job.left_ms) : "–",
    "Time to run": time(job.ttr * 1000),
    Bytes: number(job.size),
    Reserves: job.reserves,
    Timeouts: job.timeouts,
    Releases: job.releases,
    Buries: job.buries,
    Kicks: job.kicks,
  }).concat(Object.entries(long).filter(([, value]) => value));
  drawRows($("job-facts"), "fact", facts, ([label]) => label, (row, [label, value]) => {
    fill(row, { label, value });
    row.classList.toggle("long", label in long);
  });
  setText($("job-title"), `Job ${job.id}`);
  setText($("job-body"), indentJson(job.text));
  setText($("job-note"), job.truncated ? `This is the start; 'coolbeans show ${job.id}' has it all.` : "");
  $("job-kick").disabled = !["buried", "delayed"].includes(job.state);
  $("job-redrive").disabled = !job.can_redrive;
  $("job-delete").disabled = job.state === "reserved";
}

async function openJob(id) {
  const job = await api("GET", "job", { id });
  drawJob(job);
  const choice = await showDialog($("job"));
  const effect = `It becomes ready in ${job.origin ?? "this tube"}, with its attempts, reserves and releases reset.`;
  if (choice === "redrive" && (await agrees("Redrive", `job ${id}`, effect))) {
    await api("POST", "redrive-job", { id });
    return `Redrove job ${id}.`;
  }
  if (choice === "kick" && (await agrees("Kick", `job ${id}`, "It becomes ready for a worker."))) {
    await api("POST", "kick", { id });
    return `Kicked job ${id}.`;
  }
  if (choice === "delete" && (await agrees("Delete", `job ${id}`, "This cannot be undone."))) {
    await api("POST", "delete", { id });
    return `Deleted job ${id}.`;
  }
}

async function kickBuried() {
  const { name: tube, buried } = view.chosen;
  if (await agrees("Kick", `${count(buried, "buried job")} of ${tube}`, "Kicked jobs are ready for workers.")) {
    const { kicked } = await api("POST", "kick-buried", { tube });
    return `Kicked ${count(kicked, "job")}.`;
  }
}

async function pauseOrResume() {
  const { name: tube, pause_left_ms: isPaused } = view.chosen;
  const verb = isPaused ? "Resume" : "Pause";
  if (await agrees(verb, tube, isPaused ? "Workers get its jobs again." : "Workers get none of its jobs. Puts are still accepted.")) {
    await api("POST", "pause", { tube, time: isPaused ? 0 : $("pause-time").value });
    return `${verb}d ${tube}.`;
  }
}

// Works through the jobs that the server has counted, until the person stops it. Returns the outcome.
async function runBatches(name, { list, count: total }, title, verb) {
  let batch = { done: 0 };
  let failure = "";
  setText($("working-title"), title);
  $("working").showModal();
  try {
    do {
      $("progress").value = batch.done / total;
      batch = await api("POST", name, { list });
    } while (batch.has_more && $("working").open);
  } catch (error) {
    failure = ` ${error.message}`;
  }
  $("working").close();
  view.pages = [0];
  return `${verb} ${batch.done < total ? `${number(batch.done)} of ` : ""}${count(total, "job")}.${failure}`;
}

const selection = ({ tube, grep }) => `of ${tube}${grep && ` with “${grep}”`}`;

async function clear() {
  const which = { tube: view.chosen.name, state: $("state").value, grep: view.grep };
  const counted = await api("GET", "count", which);
  const what = `${count(counted.count, which.state === "any" ? "job" : `${which.state} job`)} ${selection(which)}`;
  if (!counted.count) return "There is nothing to delete.";
  if (await agrees("Delete", what, "This cannot be undone. Reserved jobs and new ones stay.")) {
    return runBatches("clear", counted, `Deleting ${what}`, "Deleted");
  }
}

async function redrive() {
  const which = { tube: view.chosen.name, grep: view.grep };
  const counted = await api("GET", "redrive-count", which);
  const what = `${count(counted.count, "job")} ${selection(which)}`;
  const effect = "Buried and dead-lettered jobs become ready in their original tubes, with their attempts, reserves and releases reset.";
  if (!counted.count) return "There is no buried or dead-lettered job to redrive.";
  if (await agrees("Redrive", what, effect)) return runBatches("redrive", counted, `Redriving ${what}`, "Redrove");
}

function turnTo(pages) {
  view.pages = pages;
  view.next = 0;
  view.found = null;
  refresh();
}

function search() {
  view.grep = $("grep").value;
  turnTo([0]);
  drawChosen(view.chosen);
  drawJobs(NO_JOBS, "Loading…");
}

function chooseTube() {
  const link = document.querySelector('[aria-current="true"] a');
  view.tube = location.hash.slice(1);
  document.title = view.tube ? `${view.tube} · coolbeans` : "coolbeans";
  document.body.classList.toggle("has-tube", Boolean(view.tube));
  $("tube").hidden = !view.tube;
  setText($("tube-title"), view.tube);
  view.grep = $("grep").value = "";
  turnTo([0]);
  drawChosen(null);
  drawPolicy(null, {});
  drawJobs(NO_JOBS, "Loading…");
  (view.tube ? $("tube-title") : link)?.focus();
}

function onKey(event) {
  if (event.target.matches("input") || document.querySelector("dialog[open]")) return;
  if (event.key === "Escape") location.hash = "";
  if (event.key === "/") {
    event.preventDefault();
    $("filter").focus();
  }
}

$("kick-buried").onclick = action(kickBuried);
$("pause").onclick = action(pauseOrResume);
$("clear").onclick = action(clear);
$("redrive").onclick = action(redrive);
$("grep").onkeydown = (event) => {
  if (event.key === "Enter") search();
};
// A search reads every body, so typing alone starts none.
$("grep").onchange = () => $("grep").value !== view.grep && search();
$("grep").oninput = () => !$("grep").value && view.grep && search();
$("next").onclick = () => view.next && turnTo([...view.pages, view.next]);
$("previous").onclick = () => view.pages.length > 1 && turnTo(view.pages.slice(0, -1));
// Only ready jobs have an order in which they run.
$("order").onchange = () => {
  if ($("order").value === "priority") $("state").value = "ready";
  turnTo([0]);
};
$("state").onchange = () => {
  if ($("order").value === "priority") $("order").value = "oldest";
  turnTo([0]);
};
$("filter").oninput = $("sort").onchange = document.onvisibilitychange = () => refresh();
document.onkeydown = onKey;
window.onhashchange = chooseTube;

chooseTube();
keepLoading();
