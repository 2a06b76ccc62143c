// One tube: its figures, policy and jobs, and the actions on it.

import { action, agrees } from "./page_dialogs.js";
import { $, drawRows, fill, setText } from "./page_draw.js";
import { past } from "./page_graphs.js";
import { JobList } from "./page_job_list.js";
import { api, view } from "./page_state.js";
import { CAUSES, count, describeActivity, describeJob, dueTime, number, size, time } from "./page_text.js";

/** @type {Tube} */
let chosen = null; // its numbers, while it exists
/** @type {Workers} */
let workers = null; // those that watch it, or have lately served it

const list = new JobList("", drawJobRow, { unsearched: "Error texts were not searched.", narrow: () => ({ state: view.state }) });

/** @param {HTMLElement} row @param {Job} job */
function drawJobRow(row, job) {
  const { attempts } = job.failure ?? job;
  const state = job.state === "buried" ? job.state : job.failure?.condition ?? job.state;
  const failures = attempts ? `failed ${attempts}×` : job.cause ? `reserved ${job.reserves}× · ${CAUSES[job.cause]}` : "";
  fill(row, { ...job, ...describeJob(job), state, age: time(job.age_ms), failures, due: dueTime(job) && `due ${dueTime(job).slice(0, -3)}` });
}

// A worker that polls is listed only after its first job.
/** @param {Tube} tube @param {Workers} workers */
const countWorkers = (tube, { workers: { length }, has_more, unlisted }) => `${length}${has_more || (unlisted && tube.watching > length) ? "+" : ""}`;

/** @param {Tube} tube */
function drawFigures(tube) {
  const figures = describeActivity(tube);
  const percentiles = (/** @type {string} */ kind) => [50, 95, 99].map((percent) => figures[`${kind}_p${percent}`]).join(" · ");
  fill($("tube-figures"), {
    ...figures,
    failed: number(tube.failed + tube.failed_elsewhere),
    retrying: number(tube.retrying),
    reserved: number(tube.reserved),
    workers: workers ? countWorkers(tube, workers) : "–",
    wait: percentiles("wait"),
    run: percentiles("run"),
  });
}

/** @param {Tube} tube */
function factsOf(tube) {
  const facts = tube.bytes ? [`${size(tube.bytes)} of bodies`] : [];
  const recent = past.samples.slice(-5).filter((sample) => sample.tubes.has(tube.name));
  if (recent.length > 1) {
    const [before, now] = [recent[0], recent.at(-1)];
    const growth = (/** @type {string} */ key) => Math.max(0, now.tubes.get(tube.name)[key] - before.tubes.get(tube.name)[key]);
    facts.push(...["puts", "deletes"].map((key) => `${number((1000 * growth(key)) / (now.at - before.at))} ${key}/s`));
  }
  return facts.join(" · ");
}

/** @param {[string, Record<string, number>]} entry */
function describeActions([pattern, counts]) {
  const actions = Object.entries(counts).filter(([, n]) => n > 0).map(([action, n]) => `${action} ${number(n)}`);
  return actions.length ? [`Actions of the policy ${pattern}: ${actions.join(", ")}.`] : [];
}

/** @param {Tube} tube @param {Policy} policy */
function drawPolicy(tube, { policy = {}, counts = {} }) {
  setText($("policy-actions"), Object.entries(counts).flatMap(describeActions).join(" "));
  drawRows($("policy"), "setting", Object.entries(policy), ([key]) => key, (row, [key, { value, pattern }]) => {
    fill(row, { setting: `${key}=${value}` });
    row.title = `Set for ${pattern}`;
  });
  const target = policy["dead-letter"]?.value ?? "none";
  const where = target === "none" ? "" : ` (dead-letter=${target})`;
  list.note = tube?.failed_elsewhere ? `Open Failed for the ${count(tube.failed_elsewhere, "dead letter")} that left this tube${where}.` : "";
  setText($("elsewhere"), list.note);
}

/** @param {Tube} tube */
function drawChosen(tube) {
  chosen = tube;
  Object.assign($("waiting"), { hidden: !tube, className: tube?.diagnosis?.concern ?? "" });
  if (tube) fill($("waiting"), { label: tube.label, facts: tube.facts || "No trouble is known.", advice: tube.diagnosis?.advice ?? "" });
  $("tube-figures").hidden = !tube;
  if (tube) drawFigures(tube);
  setText($("tube-facts"), tube ? factsOf(tube) : "");
  setText($("pause"), tube?.pause_left_ms ? "Resume" : "Pause");
}

// ---- actions ----

async function pauseOrResume() {
  const { tube } = view;
  const isPaused = chosen?.pause_left_ms;
  const verb = isPaused ? "Resume" : "Pause";
  const effect = isPaused
    ? "This ends the tube's own pause. Workers get its jobs again, unless a pattern pauses it too."
    : "Workers get none of its jobs. Puts are still accepted.";
  if (await agrees(verb, tube, effect)) {
    const { warning } = await api("POST", "pause", { tube, time: isPaused ? 0 : $("pause-time").value });
    return `${verb}d ${tube}.${warning ? ` Warning: ${warning}.` : ""}`;
  }
}

$("pause").onclick = action(pauseOrResume);
// Only ready jobs have an order in which they run.
$("order").onchange = () => list.change({ order: $("order").value, ...($("order").value === "priority" && { state: "ready" }) });
$("state").onchange = () => list.change({ state: $("state").value, ...(view.order === "priority" && { order: "oldest" }) });

/** @param {Tube} tube */
const totalOf = (tube) => (view.state === "any" ? tube.ready + tube.reserved + tube.delayed + tube.buried : tube[view.state]);

/** @type {View} */
export default {
  id: "tube",
  isShown: () => !view.name && view.tube,
  enter() {
    setText($("tube-title"), view.tube);
    drawChosen(null);
    drawPolicy(null, {});
    $("tube-title").focus();
  },
  select: () => list.restart(),
  async load(overview) {
    if (!overview.chosen) return [{}, null];
    return Promise.all([
      api("GET", "policy", { tube: view.tube }),
      list.load(view.order),
      api("GET", "workers", { tube: view.tube }),
    ]);
  },
  draw(overview, [policy, page, served]) {
    workers = served;
    drawChosen(overview.chosen);
    drawPolicy(overview.chosen, policy);
    list.draw(page, page ? "No jobs here." : "There is no such tube now: it has neither jobs nor clients.", page && totalOf(overview.chosen));
  },
};
