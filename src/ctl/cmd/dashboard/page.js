// The dashboard asks its server (dashboard_api.c) again and again, and shows what it hears.
// Whatever comes from the cluster reaches the page through setText() alone, so it stays text.

const REFRESH_MS = 1000;
const REST_FACTOR = 40; // after a slow answer the page rests so many times as long, to spare the leader
const SHARED_REST_FACTOR = 4; // a shared dashboard spares the leader itself, and is often far away
const REST_MAX_MS = 10000;
const SAMPLES = 120; // points of a graph
const HISTORY_MS = 30000; // between two loads of the server's history
const JOBS_SHOWN = 25;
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
  history: null, // the last 24 hours, which only a shared dashboard has
  wantsHistory: true,
  job: null, // the id of the job that is open
  hash: "", // the address that this view belongs to
  user: {},
};

async function api(method, name, args) {
  const headers = { "X-Coolbeans-Page": "1" };
  const response = await fetch(`${name}?${new URLSearchParams(args)}`, { method, headers }).catch(() => {
    const advice = view.user.name ? "If that lasts, reload the page." : "Start it again and open its new address.";
    throw new Error(`'coolbeans dashboard' does not reply. ${advice}`);
  });
  if (response.status === 401 && view.user.name) location.reload(); // shows the login page
  if (!response.ok) {
    const isOwn = response.headers.get("Content-Type")?.startsWith("text/plain");
    const text = isOwn ? await response.text() : `the request failed with HTTP status ${response.status}.`;
    throw new Error(text.charAt(0).toUpperCase() + text.slice(1));
  }
  return response.status === 204 ? null : response.json();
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

// Returns [time, value] pairs, from the server's history or from this page's samples.
function pointsOf(past, valueOf) {
  if (!view.history || $("range").value === "live") return view.samples.map((sample) => [sample.at, valueOf(sample)]);
  return [...(past ?? []), valueOf(view.samples.at(-1))].map((value, step) => [step, value]);
}

// From the first point to now, and from zero to the greatest value. Unknown values leave gaps.
function drawGraph(row, points, format) {
  const begin = points[0][0];
  const length = points.at(-1)[0] - begin || 1;
  const top = Math.max(...points.map(([, value]) => value ?? 0));
  const runs = [[]];
  for (const [at, value] of points) {
    if (Number.isFinite(value)) runs.at(-1).push([(100 * (at - begin)) / length, 24 - (22 * value) / (top || 1)]);
    else runs.push([]);
  }
  const path = (outline) => runs.filter((run) => run.length).map(outline).join("");
  row.querySelector(".line").setAttribute("d", path((run) => `M${run.join(" ")}h0`));
  row.querySelector(".area").setAttribute("d", path((run) => `M${run[0][0]},24 ${run.join(" ")}V24`));
  row.querySelector("svg").parentNode.title = `Peak: ${format(top)}`;
}

function drawUser({ name, is_admin, has_session }) {
  document.body.classList.toggle("read-only", !is_admin);
  setText($("user"), name);
  setText($("access"), is_admin ? "" : "read-only");
  $("account").hidden = is_admin && !name;
  $("logout").hidden = !has_session;
}

function drawRange({ total, step_ms }) {
  const minutes = (total.ready.length * step_ms) / 60000;
  setText($("day"), `Last ${minutes < 120 ? count(minutes, "minute") : count(Math.round(minutes / 60), "hour")}`);
  $("range").hidden = false;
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
    ["dead_letters", "Dead letters", number],
    ["oldest_ready_ms", "Oldest ready", (ms) => (ms ? time(ms) : "–")],
  ];
  drawRows($("totals"), "total", cards, ([key]) => key, (row, [key, label, format]) => {
    fill(row, { label, value: format(total[key]) });
    row.className = key;
    drawGraph(row, pointsOf(view.history?.total[key], (sample) => sample.total[key]), format);
  });
}

function drawTubes({ tubes, matches }) {
  drawRows($("tube-rows"), "tube-row", tubes, (tube) => tube.name, (row, tube) => {
    fill(row, {
      name: tube.name,
      dead: tube.is_dead_letter ? "dead letters" : "",
      held: tube.pause_left_ms ? "paused" : tube.ready && tube.throttle ? "throttled" : "",
      ready: number(tube.ready),
      reserved: number(tube.reserved),
      delayed: number(tube.delayed),
      buried: number(tube.buried),
      oldest: tube.ready ? time(tube.oldest_ready_ms) : "–",
    });
    Object.assign(row.querySelector("a"), { href: linkTo(tube.name), title: tube.name });
    row.setAttribute("aria-current", tube.name === view.tube);
    row.classList.toggle("bad", tube.is_dead_letter);
    row.onclick = (event) => {
      if (event.ctrlKey || event.metaKey) return; // opens a tab
      event.preventDefault(); // the link may be older than the controls
      location.hash = linkTo(tube.name);
    };
    drawGraph(row, pointsOf(view.history?.tubes.get(tube.name), (sample) => sample.tubes.get(tube.name)?.ready), number);
  });
  const more = matches > tubes.length ? `${tubes.length} of ${number(matches)} tubes. Search for the others.` : "";
  setText($("tubes-note"), matches ? more : "No tube has that in its name.");
}

function drawSchedules({ schedules, total }) {
  $("schedules").hidden = !total;
  drawRows($("schedule-rows"), "schedule-row", schedules, (schedule) => schedule.name, (row, schedule) => {
    const { name, tube, every, cron, zone, last_due: last, last_event: event, next: [next] } = schedule;
    fill(row, {
      name,
      tube,
      problem: last && event !== "run" ? event : "",
      when: every ? `every ${every}` : `${cron} ${zone}`,
      last: last ? `${time(Math.max(0, Date.now() - Date.parse(last)))} ago` : "–",
      next: next ? `in ${time(Math.max(0, Date.parse(next) - Date.now()))}` : "paused",
    });
    row.title = `${name}\nLast: ${last ?? "none"}\nNext: ${next ?? "none"}`;
    row.querySelector("a").href = linkTo(tube);
  });
  setText($("schedules-note"), total > schedules.length ? `${schedules.length} of ${count(total, "schedule")}.` : "");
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
  if (!tube.watching && tube.is_dead_letter) return "they have failed; a redrive returns them to work";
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
    const failures = job.attempts ? `failed ${job.attempts}×` : "";
    fill(row, { ...job, age: time(job.age_ms), failures, type: job.type?.split("\\").at(-1) ?? "" });
    row.title = job.type ?? "";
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

function remember({ total, tubes, chosen, user, history, read_ms: at }) {
  view.user = user;
  if (history) view.history = { ...history, tubes: new Map(Object.entries(history.tubes)), at };
  const lacksTubes = tubes.some((tube) => !view.history?.tubes.has(tube.name));
  view.wantsHistory = !view.history || lacksTubes || Math.abs(at - view.history.at) > HISTORY_MS;
  if (at < view.samples.at(-1)?.at) view.samples = []; // the server runs on another clock now
  if (at - view.samples.at(-1)?.at < REFRESH_MS / 2) return;
  const byName = new Map([...tubes, chosen].filter(Boolean).map((tube) => [tube.name, tube]));
  view.samples = [...view.samples, { at, total, tubes: byName }].slice(-SAMPLES);
}

// The server searches for a short time in each request, so that it can serve other pages meanwhile.
async function findJobs(query) {
  const found = { jobs: [], next: query.from };
  do {
    const part = await api("GET", "jobs", { ...query, from: found.next, partial: 1 });
    found.jobs.push(...part.jobs);
    found.next = part.next;
  } while (found.next && found.jobs.length < JOBS_SHOWN && query.tube === view.tube && query.grep === view.grep);
  return found;
}

function loadJobs() {
  const { tube, grep } = view;
  const query = { tube, grep, state: $("state").value, order: $("order").value, from: view.pages.at(-1) };
  if (!grep) return api("GET", "jobs", query);
  return (view.found ??= findJobs(query).catch((error) => {
    view.found = null;
    throw error;
  }));
}

async function load() {
  const { tube, grep } = view;
  const query = { tube, filter: $("filter").value.trim(), sort: $("sort").value };
  const overview = await api("GET", "overview", view.wantsHistory ? { ...query, history: 1 } : query);
  const policy = overview.chosen ? await api("GET", "policy", { tube }) : {};
  const page = overview.chosen && tube === view.tube ? await loadJobs() : NO_JOBS;
  if (!tube) drawSchedules(await api("GET", "schedules", { filter: $("schedule-filter").value.trim() }));
  if (tube !== view.tube || grep !== view.grep) return;
  remember(overview);
  drawUser(view.user);
  if (view.history) drawRange(view.history);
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
    const factor = view.user.name ? SHARED_REST_FACTOR : REST_FACTOR;
    const rest = Math.min(REST_MAX_MS, Math.max(REFRESH_MS, factor * Math.min(took, tookBefore)));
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
  dialog.scrollTop = 0; // the focus is on its last row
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
    Tube: job.tube,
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
  setText($("job-title"), `Job ${job.id}${job.type ? ` · ${job.type}` : ""}`);
  setText($("job-body"), indentJson(job.text));
  setText($("job-note"), job.truncated ? `This is the start; 'coolbeans show ${job.id}' has it all.` : "");
  $("job-kick").disabled = !["buried", "delayed"].includes(job.state);
  $("job-redrive").disabled = !job.can_redrive;
  $("job-delete").disabled = job.state === "reserved";
}

async function openJob(id) {
  const job = await api("GET", "job", { id });
  drawJob(job);
  view.job = id;
  updateAddress();
  const choice = await showDialog($("job"));
  view.job = null;
  updateAddress();
  const effect = `It becomes ready in ${job.origin ?? job.tube}, with its attempts, reserves and releases reset.`;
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
  updateAddress();
  refresh();
}

function search() {
  view.grep = $("grep").value;
  turnTo([0]);
  drawChosen(view.chosen);
  drawJobs(NO_JOBS, "Loading…");
}

// ---- links ----

// The address has the form #TUBE?grep=TEXT&job=ID, with the controls that differ from these defaults.
const CONTROLS = { filter: "", sort: "jobs", state: "any", order: "oldest" };

function linkTo(tube, more) {
  const changed = Object.keys(CONTROLS).map((id) => [id, $(id).value]).filter(([id, value]) => value !== CONTROLS[id]);
  const query = String(new URLSearchParams([...changed, ...Object.entries(more ?? {}).filter(([, value]) => value)]));
  return `#${tube}${query && `?${query}`}`;
}

function updateAddress() {
  if (location.hash !== view.hash) return; // followLink is about to run
  history.replaceState(null, "", linkTo(view.tube, { grep: view.grep, job: view.job }));
  view.hash = location.hash;
  $("close").href = linkTo("");
}

function followLink() {
  const link = document.querySelector('[aria-current="true"] a');
  const [, tube, rest] = location.hash.match(/^#?([^?]*)(.*)/);
  const query = new URLSearchParams(rest);
  view.hash = location.hash;
  view.tube = tube;
  view.job = query.get("job");
  view.grep = $("grep").value = query.get("grep") ?? "";
  for (const [id, fallback] of Object.entries(CONTROLS)) {
    $(id).value = query.get(id) ?? fallback;
    $(id).value ||= fallback; // a list has no such option
  }
  document.title = tube ? `${tube} · coolbeans` : "coolbeans";
  document.body.classList.toggle("has-tube", Boolean(tube));
  $("tube").hidden = !tube;
  setText($("tube-title"), tube);
  $("job").close("");
  $("question").close("");
  turnTo([0]);
  drawChosen(null);
  drawPolicy(null, {});
  drawJobs(NO_JOBS, "Loading…");
  (tube ? $("tube-title") : link)?.focus();
  if (view.job) action(() => openJob(view.job))();
}

function onKey(event) {
  if (event.target.matches("input") || document.querySelector("dialog[open]")) return;
  if (event.key === "Escape") location.hash = linkTo("");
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
$("schedule-filter").oninput = () => refresh();
$("filter").oninput = $("sort").onchange = () => {
  updateAddress();
  refresh();
};
$("logout").onclick = action(() => api("POST", "logout").then(() => location.reload()));
$("range").onchange = document.onvisibilitychange = () => refresh();
document.onkeydown = onKey;
window.onhashchange = followLink;

followLink();
keepLoading();
