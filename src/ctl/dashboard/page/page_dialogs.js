// Confirms actions, and reports their outcome.

import { $, setText } from "./page_draw.js";
import { enterDialog } from "./page_links.js";
import { refresh, view } from "./page_state.js";

const TOAST_MS = 8000;

let toastTimer = 0;
/** @type {Element} */
let firstTarget = null;

// The first click of a double click can open or close a dialog. The second must not press what is then under it.
addEventListener("click", (event) => {
  const target = /** @type {Element} */ (event.target).closest?.("button, a, tr");
  if (event.detail <= 1) firstTarget = target;
  else if (target && target !== firstTarget) {
    event.preventDefault();
    event.stopPropagation();
  }
}, { capture: true });

// Makes a handler of `work`, which returns the sentence to show, if any.
/** @param {() => Promise<string | void>} work */
export function action(work) {
  return async () => {
    const outcome = await work().catch((/** @type {Error} */ error) => error.message);
    if (outcome) Object.assign(view, { found: null, changes: view.changes + 1 });
    setText($("toast"), outcome || "");
    clearTimeout(toastTimer);
    toastTimer = setTimeout(() => setText($("toast"), ""), TOAST_MS);
    refresh();
  };
}

// Resolves to the value of the button that closed it; "" for Escape.
/** @param {HTMLDialogElement} dialog @param {string} job */
export function showDialog(dialog, job = "") {
  enterDialog(job);
  dialog.returnValue = "";
  dialog.showModal();
  dialog.scrollTop = 0; // the focus is on its last row
  // The event of the last closing may come late, when the dialog is open again.
  return new Promise((resolve) => (dialog.onclose = () => dialog.open || resolve(dialog.returnValue)));
}

/** @param {string} verb @param {string} what @param {string} effect @param {{hasTime?: boolean}} options */
export async function agrees(verb, what, effect, { hasTime = verb === "Pause" } = {}) {
  setText($("question-title"), `${verb} ${what}?`);
  setText($("question-effect"), effect);
  setText($("yes"), verb);
  $("yes").classList.toggle("danger", verb === "Delete");
  $("pause-time").hidden = !hasTime;
  return (await showDialog($("question"))) === "yes";
}
