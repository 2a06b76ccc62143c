// The dialog of one job.

import { agrees, showDialog } from "./page_dialogs.js";
import { $, drawRows, fill, setText } from "./page_draw.js";
import { updateAddress } from "./page_links.js";
import { api, view } from "./page_state.js";
import { CAUSES, SYMFONY_ADVICE, indentJson, number, time } from "./page_text.js";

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

export async function openJob(id) {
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
