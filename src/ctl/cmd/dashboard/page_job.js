// The dialog of one job.

import { agrees, showDialog } from "./page_dialogs.js";
import { $, drawRows, fill, setText } from "./page_draw.js";
import { updateAddress } from "./page_links.js";
import { api, view } from "./page_state.js";
import { CAUSES, SYMFONY_ADVICE, indentJson, number, time } from "./page_text.js";

const REFRESH_MS = 2000;

// An action applies only while these are as the user saw them. A redrive counts as a kick.
const versionOf = ({ id, tube, state, kicks }) => ({ id, tube, state, kicks });

function drawJob(job) {
  const failure = job.failure ?? { attempts: job.attempts, cause: job.last_failure, origin: job.origin };
  const long = {
    Tube: job.tube,
    Group: job.group_status?.text,
    "Group blocked by job": job.group_status?.blocker?.id,
    "Failed attempts": failure.attempts,
    "Last failure": CAUSES[failure.cause],
    Failed: failure.ago_ms && `${time(failure.ago_ms)} ago`,
    [job.origin ? "Dead-lettered from" : "Failed in transport"]: failure.origin,
    "Held by client": job.holder,
    "Through proxy": job.holder_proxy,
  };
  const facts = Object.entries({
    State: failure.condition ? `${failure.condition} (${job.state})` : job.state,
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
  const notes = [
    job.truncated && `This is the start; 'coolbeans show ${job.id}' has it all.`,
    failure.condition === "failed" && !job.can_redrive && SYMFONY_ADVICE,
  ];
  setText($("job-note"), notes.filter(Boolean).join(" "));
  $("job-kick").disabled = !["buried", "delayed"].includes(job.state);
  $("job-redrive").disabled = !job.can_redrive;
  $("job-delete").disabled = job.state === "reserved";
}

function disableActions(reason) {
  setText($("job-note"), reason);
  for (const button of $("job").querySelectorAll("[data-admin]")) button.disabled = true;
}

// Redraws the dialog until the returned function is called. A click must not hit a job that has just changed.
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
      if (Object.keys(seen).some((key) => job[key] !== seen[key])) disableActions("This job has changed. Open it again to act on it.");
    }
  }
  return () => {
    clearTimeout(timer);
    timer = null;
  };
}

let stopRefreshing = () => {};

export async function openJob(id) {
  const job = await api("GET", "job", { id });
  drawJob(job);
  view.job = id;
  updateAddress();
  const seen = versionOf(job);
  stopRefreshing(); // a link can replace the job of an open dialog
  stopRefreshing = keepFresh(seen);
  const choice = await showDialog($("job"));
  stopRefreshing();
  view.job = null;
  updateAddress();
  const effect = `It becomes ready in ${job.origin ?? job.tube}, with its attempts, reserves and releases reset.`;
  if (choice === "redrive" && (await agrees("Redrive", `job ${id}`, effect))) {
    await api("POST", "redrive-job", seen);
    return `Redrove job ${id}.`;
  }
  if (choice === "kick" && (await agrees("Kick", `job ${id}`, "It becomes ready for a worker."))) {
    await api("POST", "kick", seen);
    return `Kicked job ${id}.`;
  }
  if (choice === "delete" && (await agrees("Delete", `job ${id}`, `It is ${job.state} in ${job.tube}. This cannot be undone.`))) {
    await api("POST", "delete", seen);
    return `Deleted job ${id}.`;
  }
}
