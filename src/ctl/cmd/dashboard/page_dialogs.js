// Confirms actions, and reports their progress and outcome.

import { $, setText } from "./page_draw.js";
import { api, refresh, view } from "./page_state.js";
import { OUTSIDE_ADVICE, SYMFONY_ADVICE, count, number } from "./page_text.js";

const TOAST_MS = 8000;

let toastTimer;

// Makes a handler of `work`, which returns the sentence to show, if any.
export function action(work) {
  return async () => {
    const outcome = await work().catch((error) => error.message);
    if (outcome) Object.assign(view, { found: null, changes: view.changes + 1 });
    setText($("toast"), outcome ?? "");
    clearTimeout(toastTimer);
    toastTimer = setTimeout(() => setText($("toast"), ""), TOAST_MS);
    refresh();
  };
}

// Resolves to the value of the button that closed it; "" for Escape.
export function showDialog(dialog) {
  dialog.returnValue = "";
  dialog.showModal();
  dialog.scrollTop = 0; // the focus is on its last row
  // The event of the last closing may come late, when the dialog is open again.
  return new Promise((resolve) => (dialog.onclose = () => dialog.open || resolve(dialog.returnValue)));
}

export async function agrees(verb, what, effect) {
  setText($("question-title"), `${verb} ${what}?`);
  setText($("question-effect"), effect);
  setText($("yes"), verb);
  $("yes").classList.toggle("danger", verb === "Delete");
  $("pause-time").hidden = verb !== "Pause";
  return (await showDialog($("question"))) === "yes";
}

// The server counts for a short time in each request, so that it can serve other pages meanwhile.
export async function countJobs(name, which) {
  let counted = { list: 0 };
  do {
    counted = await api("GET", name, { ...which, list: counted.list, partial: 1 });
  } while (counted.has_more);
  return counted;
}

// Works through the jobs that the server has counted, until the person stops it. Returns the outcome.
export async function runBatches(name, { list, count: total }, title, verb) {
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
  return `${verb} ${batch.done < total ? `${number(batch.done)} of ` : ""}${count(total, "job")}.${failure}`;
}

// Counts the jobs that `which` selects, and redrives them if the user agrees. Returns the outcome.
export async function redriveJobs(which, description, example = "") {
  const counted = await countJobs("redrive-count", which);
  const what = `${count(counted.count, "job")} ${description}`;
  const effect = `${example && `${example}\n\n`}Buried and dead-lettered jobs become ready in their original tubes, with their attempts, reserves and releases reset.`;
  const skipped = [counted.of_symfony && SYMFONY_ADVICE, counted.from_outside && OUTSIDE_ADVICE].filter(Boolean);
  if (!counted.count) return skipped.join(" ") || "There is no such buried or dead-lettered job.";
  if (await agrees("Redrive", what, [effect, ...skipped].join(" "))) {
    return runBatches("redrive", counted, `Redriving ${what}`, "Redrove");
  }
}
