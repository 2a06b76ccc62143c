// The dialog of one job.

import { agrees, showDialog } from "./page_dialogs.js";
import { $, drawRows, fill, setText } from "./page_draw.js";
import { leaveJob, linkTo } from "./page_links.js";
import { moveJob } from "./page_move.js";
import { api } from "./page_state.js";
import { CAUSES, OUTSIDE_ADVICE, SYMFONY_ADVICE, count, dueTime, endOf, indentJson, number, time, timeOfDay, visible } from "./page_text.js";

const REFRESH_MS = 2000;

// An action applies only while these are as the user saw them. A redrive counts as a kick.
/** @param {Job} job */
const versionOf = ({ id, tube, state, kicks, fingerprint, reserves }) => ({ id, tube, state, kicks, fingerprint, ...(state === "reserved" && { reserves }) });

/** @param {Job} job */
function factsOfWaiting(job) {
  const failure = job.failure ?? { attempts: job.attempts, cause: job.cause ?? job.last_failure, origin: job.origin };
  const short = {
    Priority: job.priority,
    Age: time(job.age_ms),
    "Time left": job.left_ms ? time(job.left_ms) : "–",
    TTR: time(job.ttr * 1000),
    Bytes: number(job.size),
    Reserves: job.reserves,
    Timeouts: job.timeouts,
    Releases: job.releases,
    Buries: job.buries,
    Kicks: job.kicks,
  };
  const long = {
    Group: job.group_status?.text,
    Put: timeOfDay(job.timeline?.find(({ step }) => step === "put")?.time_ms ?? job.now_ms - job.age_ms).slice(0, -3),
    Due: dueTime(job),
    "Group blocked by job": job.group_status?.blocker?.id,
    "Failed attempts": failure.attempts,
    "Last failure": CAUSES[failure.cause],
    Failed: failure.ago_ms && `${time(failure.ago_ms)} ago`,
    [job.origin ? "Dead-lettered from" : "Failed in transport"]: failure.origin,
    "Held by client": job.holder && job.holder_host ? `${job.holder} on ${job.holder_host}` : job.holder,
    "Through proxy": job.holder_proxy,
  };
  return [short, long];
}

/** @param {Job} job */
const factsOfFinished = (job) => [
  { Priority: job.priority, Bytes: number(job.size), Reserves: job.reserves },
  { Group: visible(job.group), Put: timeOfDay(job.put_ms), Ended: timeOfDay(job.ended_ms) },
];

/** @param {Job} job */
function drawFacts(job) {
  const isFinished = job.state === "finished";
  const [short, long] = isFinished ? factsOfFinished(job) : factsOfWaiting(job);
  const uuid = job.text.match(/^\{"uuid":"([\w-]{1,64})"/)?.[1]; // by which Laravel's commands know the job
  const tab = isFinished ? "finished" : "";
  /** @type {Record<string, string>} */
  const links = {
    Tube: linkTo(job.tube, { view: tab }),
    Group: job.group && linkTo(job.tube, { view: tab, group: job.group }),
    "Group blocked by job": linkTo(job.tube, { job: job.group_status?.blocker?.id }),
  };
  const facts = [...Object.entries(short), ...Object.entries({ Tube: job.tube, ...long, UUID: uuid }).filter(([, value]) => value)];
  drawRows($("job-facts"), "fact", facts, ([label]) => label, (row, [label, value]) => {
    fill(row, { label, value });
    row.classList.toggle("long", !(label in short));
    if (links[label]) row.querySelector("a").href = links[label];
  });
}

/** @param {Step} step */
function describeStep({ step, description, attempt, host, worker, tube, schedule, priority, time_ms, due_ms }) {
  if (due_ms) return `${description}${tube ? ` to ${tube}` : ""}, priority ${priority}, ${due_ms > time_ms ? `due ${timeOfDay(due_ms + 500)}` : "ready"}`;
  if (step === "reserved" || step === "error") return `${description}, attempt ${attempt}, on ${visible(host ?? worker) || "an unknown host"}`;
  if (step === "deleted-by-other" && (host ?? worker)) return `${description}, on ${visible(host ?? worker)}`;
  return `${description}${tube ? ` to ${tube}` : schedule ? ` by the schedule ${schedule}` : ""}`;
}

/** @param {Job} job */
function drawSteps({ timeline = [], error }) {
  const beginsEdit = (/** @type {number} */ place) => timeline[place + 1]?.step === "released" && timeline[place + 1].due_ms;
  const steps = [...timeline.entries()].filter(([place, { step }]) => step !== "reserved" || !beginsEdit(place));
  drawRows($("job-steps"), "step", steps, ([place]) => place, (row, [, step]) => {
    // The last error is at the top of the page.
    const text = step.error === error ? step.error?.trim().split("\n", 1)[0] : step.error;
    fill(row, { time: timeOfDay(step.time_ms, true), what: describeStep(step), error: visible(text) });
  });
}

/** @param {Job} job */
function drawState(job) {
  const state = job.failure?.condition ?? job.state;
  const details = [
    `${state !== "failed" ? "" : job.state === "buried" ? "buried " : "dead letter "}in ${job.tube}`,
    job.state === "delayed" && `ready in ${time(job.left_ms)}`,
    job.state === "finished" && endOf(job),
  ];
  fill($("job-state"), { state, detail: details.filter(Boolean).join(" · ") });
  $("job-state").className = state;
}

/** @param {Job} job */
function drawJob(job) {
  const exists = job.state !== "finished";
  setText($("job-title"), `Job ${job.id}${job.type ? ` · ${job.type}` : ""}`);
  drawState(job);
  setText($("job-waits"), job.wait_reason ?? "");
  setText($("job-arguments"), visible(job.arguments));
  setText($("job-error"), visible(job.error));
  drawFacts(job);
  drawSteps(job);
  setText($("job-body"), indentJson(job.text));
  const isFromOutside = $("namespace").textContent && job.failure?.cause !== "exception"; // a namespace sees no such origin
  const notes = [
    job.truncated && (exists ? `This is the start; 'coolbeans show ${job.id}' has it all.` : "The history has only this start of the body."),
    job.steps_dropped && `${count(job.steps_dropped, "step")} from the middle of the timeline were not kept.`,
    job.may_lack_steps && "Steps may be missing, because the job is older than the complete part of the history.",
    job.failure?.condition === "failed" && !job.can_redrive && !job.origin && (isFromOutside ? OUTSIDE_ADVICE : SYMFONY_ADVICE),
  ];
  setText($("job-note"), notes.filter(Boolean).join(" "));
  $("job-retry").disabled = !job.can_redrive && job.state !== "delayed";
  setText($("job-retry"), job.state === "delayed" && !job.failure ? "Run now" : "Retry");
  Object.assign($("job-take"), { hidden: job.state !== "reserved", disabled: false });
  $("job-retry").hidden = job.state === "reserved";
  Object.assign($("job-move"), { hidden: !["ready", "delayed"].includes(job.state) || job.failure?.condition === "failed", disabled: false });
  $("job-delete").disabled = !exists || job.state === "reserved";
}

/** @param {string} reason */
function disableActions(reason) {
  setText($("job-note"), reason);
  for (const button of $("job").querySelectorAll("[data-admin]")) button.toggleAttribute("disabled", true);
}

// Redraws the dialog until the returned function is called. A click must not hit a job that has just changed.
/** @param {Parts} seen */
function keepFresh(seen) {
  let timer = setTimeout(redraw, REFRESH_MS);
  async function redraw() {
    const job = document.hidden ? null : await api("GET", "job", { id: seen.id }).catch((error) => error);
    if (timer === null) return;
    timer = setTimeout(redraw, REFRESH_MS);
    if (job instanceof Error) {
      disableActions(job.message);
    } else if (job) {
      drawJob(job);
      if (job.state !== "finished" && Object.entries(seen).some(([key, value]) => job[key] !== value)) disableActions("This job has changed. Open it again to act on it.");
    }
  }
  return () => {
    clearTimeout(timer);
    timer = null;
  };
}

let stopRefreshing = () => {};

// `typed` is the text in the top box, if that has led here. `onFailure` replaces the report of an error.
/**
 * @param {number | string} id
 * @param {string} typed
 * @param {(error: Error) => void} onFailure
 * @returns {Promise<string | void>}
 */
export async function openJob(id, typed = "", onFailure = null) {
  const address = location.hash;
  const job = await api("GET", "job", { id }).catch((error) => {
    leaveJob(String(id));
    if (!onFailure) throw error;
    onFailure(error);
  });
  if (!job || location.hash !== address) return;
  $("job-facts").replaceChildren(); // with the links of another job
  drawJob(job);
  setText($("job-search"), typed && `Search for jobs that contain “${typed}” ›`);
  $("job-search").href = linkTo("", { view: "finished", grep: typed });
  const seen = versionOf(job);
  stopRefreshing(); // a link can replace the job of an open dialog
  stopRefreshing = keepFresh(seen);
  const choice = await showDialog($("job"), String(id));
  stopRefreshing();
  leaveJob(String(id));
  if (choice === "move") return moveJob(job, seen);
  const effect = `It becomes ready in ${job.origin ?? job.tube}${job.can_redrive ? ", with its attempts, reserves and releases reset" : ""}.`;
  if (choice === "retry" && (await agrees(job.can_redrive ? "Retry" : "Run", `job ${id}`, effect))) {
    await api("POST", job.can_redrive ? "redrive-job" : "kick", seen);
    return `Job ${id} is ready.`;
  }
  if (choice === "take" && (await agrees("Take", `job ${id} from its worker`, `It is buried in ${job.tube}. The worker may still be running it.`))) {
    await api("POST", "take", seen);
    return `Buried job ${id}.`;
  }
  if (choice === "delete" && (await agrees("Delete", `job ${id}`, `It is ${job.state} in ${job.tube}. This cannot be undone.`))) {
    await api("POST", "delete", seen);
    return `Deleted job ${id}.`;
  }
}
