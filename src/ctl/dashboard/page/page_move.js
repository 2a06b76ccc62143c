// The form that gives a job a new due time, priority or tube.

import { agrees, showDialog } from "./page_dialogs.js";
import { $, setText } from "./page_draw.js";
import { api, serverTime } from "./page_state.js";
import { dueTime } from "./page_text.js";

const INVALID_ARGUMENT = 400;

const [at, priority, to] = [$("move-at"), $("move-priority"), $("move-to")];

// Returns only what the user has changed, so a new priority or tube keeps the exact due time.
/** @param {Job} job */
function changesOf(job) {
  const isNewTime = at.value && Date.parse(at.value) !== Date.parse(dueTime(job).replace(" ", "T"));
  return {
    ...(isNewTime && { at_ms: Date.parse(at.value) }),
    ...(priority.valueAsNumber !== job.priority && { priority: priority.valueAsNumber }),
    ...(to.value !== job.tube && { to: to.value }),
  };
}

/** @param {Job} job @returns {[HTMLInputElement?, string?]} */
function findProblem(job) {
  const changes = changesOf(job);
  if (changes.at_ms < serverTime()) return [at, "“Due at” is in the past. To make the job ready, use its button Run now or Retry."];
  if (changes.to === undefined) return [];
  if (!/^(?!-)[\w+/;.$()-]+$/.test(changes.to)) return [to, "“Tube” may have only letters, digits and + / ; . $ _ ( ) -, and must not begin with a hyphen."];
  return /^([^/]+\/)?coolbeans\.errors$/.test(changes.to) ? [to, "“Tube” names the tube that is only for error texts."] : [];
}

/** @param {[HTMLInputElement?, string?]} entry */
function drawProblem([field = null, problem = ""]) {
  for (const input of [at, to]) input.ariaInvalid = String(input === field);
  setText($("move-problem"), problem);
  field?.focus();
}

/** @param {Job} job @param {Parts} seen */
async function send(job, seen) {
  const changes = changesOf(job);
  if (Object.keys(changes).length === 0) return `Job ${job.id} is unchanged.`;
  const { caveats } = changes.to ? await api("GET", "move-caveats", { id: job.id, tube: job.tube, to: changes.to }) : {};
  if (caveats && !(await agrees("Move", `job ${job.id} to ${changes.to}`, caveats))) return;
  await api("POST", "move", { ...seen, ...changes });
  return `Moved job ${job.id}.`;
}

// Returns the outcome. The form stays until its values are valid.
/** @param {Job} job @param {Parts} seen */
export async function moveJob(job, seen) {
  setText($("move-title"), `Move job ${job.id}`);
  setText($("move-zone"), Intl.DateTimeFormat().resolvedOptions().timeZone);
  at.value = dueTime(job).replace(" ", "T");
  priority.valueAsNumber = job.priority;
  to.value = job.tube;
  drawProblem([]);
  $("move-yes").onclick = (event) => {
    const problem = findProblem(job);
    drawProblem(problem);
    if (problem.length) event.preventDefault();
  };
  while ((await showDialog($("move"))) === "yes") {
    try {
      return await send(job, seen);
    } catch (error) {
      if (error.cause !== INVALID_ARGUMENT) throw error;
      drawProblem([null, error.message]);
    }
  }
}
