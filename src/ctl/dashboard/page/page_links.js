// The address is the view. It has the form #TUBE?view=TAB&PART=VALUE, and only readAddress() copies it into `view`.
// To change what the page shows, link to another address, or go() there.

import { $ } from "./page_draw.js";
import { view } from "./page_state.js";

// These have an element of the same ID, and a default. They stay when the user follows a link.
/** @type {Record<string, string>} */
const CONTROLS = {
  filter: "", sort: "trouble", state: "any", order: "oldest", range: "day",
  "activity-filter": "", "event-filter": "", "schedule-filter": "", "kinds-by": "by_error",
};
const SELECTORS = ["grep", "group", "schedule", "kind", "since", "until"];
// The place within a list, with the valid values. `from` has the starts of the latest pages.
const POSITIONS = { page: /^[1-9]\d{0,5}$/, "tubes-page": /^[1-9]\d{0,5}$/, from: /^\d{1,16}(\.\d{1,16})*$/, more: /./ };

/** @param {string[]} keys */
const partsOf = (keys) => Object.fromEntries(keys.map((key) => [key, view[key]]));

// Returns what selects the jobs of a list, besides its tube.
export const selectors = () => partsOf(SELECTORS);

export const hasPeriod = () => ["failed", "retrying", "finished"].includes(view.name);

/** @type {string} */
let shownHash = null; // the address that the view belongs to
let wasDialogEntry = false;

// Returns the address of another list.
/** @param {string} tube @param {Parts} parts */
export function linkTo(tube, parts = {}) {
  const kept = partsOf([...Object.keys(CONTROLS), ...(view.name || parts.view ? [] : ["tubes-page"])]);
  const entries = Object.entries({ ...kept, ...parts }).filter(([key, value]) => value && value !== CONTROLS[key]);
  const query = String(new URLSearchParams(entries.map(([key, value]) => [key, String(value)])));
  return `#${tube}${query && `?${query}`}`;
}

// Returns the address of this list's first page, with these changes.
/** @param {Parts} parts */
export const linkWith = ({ tube = view.tube, ...changes }) => linkTo(tube, { view: view.name, ...selectors(), more: view.more, ...changes });

// Returns the address of this page of the list, with these changes.
/** @param {Parts} changes */
export const linkHere = (changes = {}) => linkWith({ page: view.page, from: view.from, ...changes });

// With `replaces`, Back skips the address that is left.
/** @param {string} link @param {{replaces?: boolean}} options */
export function go(link, { replaces = false } = {}) {
  if (link === (location.hash || "#")) return;
  history[replaces ? "replaceState" : "pushState"](null, "", link);
  dispatchEvent(new Event("hashchange"));
}

/** @param {string} job */
function setJob(job) {
  view.job = job;
  history.replaceState(history.state, "", linkHere({ job }));
  shownHash = location.hash;
  wasDialogEntry = history.state === "dialog";
}

// Gives a dialog an entry in the browser's history, so that Back closes it. Later dialogs use the same entry.
/** @param {string} job */
export function enterDialog(job = "") {
  if (location.hash !== shownHash || (job && job === view.job)) return;
  if (history.state !== "dialog") {
    history.replaceState("before dialog", "");
    history.pushState("dialog", "");
  }
  setJob(job);
}

/** @param {string} job */
export function leaveJob(job) {
  if (location.hash === shownHash && job === view.job) setJob("");
}

function drawViewLinks() {
  for (const link of document.querySelectorAll("a")) {
    if (!("view" in link.dataset)) continue;
    // Another list of jobs keeps the selection, and the list's own tab clears it. A kind belongs to one list.
    const keeps = "ofList" in link.dataset && hasPeriod() && link.dataset.view !== view.name;
    const tube = keeps || "ofTube" in link.dataset ? view.tube : "";
    link.href = linkTo(tube, { view: link.dataset.view, ...(keeps && selectors()), kind: "" });
  }
}

function readAddress() {
  const [, name, rest] = location.hash.match(/^#?([^?]*)(.*)/);
  const tube = name.replace(/%[2-7][\da-f]/gi, decodeURIComponent); // other programs may encode a link; no tube has a %
  const query = new URLSearchParams(rest);
  const tabs = [...$("tabs").querySelectorAll("a")];
  const tab = tabs.find((link) => link.dataset.view === query.get("view")) ?? tabs[0];
  Object.assign(view, { name: tab.dataset.view, tube });
  for (const key of SELECTORS) view[key] = query.get(key) ?? "";
  for (const [key, valid] of Object.entries(POSITIONS)) view[key] = valid.test(query.get(key) ?? "") ? query.get(key) : "";
  if (!hasPeriod()) Object.assign(view, { since: "", until: "" });
  if (view.name !== "failed" && view.name !== "retrying") view.kind = "";
  if (Number(view.kind) === 0) view.kind = ""; // the server takes 0 for all kinds
  for (const [id, fallback] of Object.entries(CONTROLS)) {
    const control = /** @type {HTMLInputElement} */ ($(id));
    const value = query.get(id) ?? fallback;
    if (control.value !== value) control.value = value;
    view[id] = control.value ||= fallback; // a list has no such option
  }
  setJob(query.get("job") ?? "");
  drawViewLinks();
  tabs.forEach((link) => link.setAttribute("aria-current", link === tab ? "page" : "false"));
  document.title = [view.name && tab.textContent, tube, "coolbeans"].filter(Boolean).join(" · ");
}

// Calls `show` now, and whenever the address has changed. A dialog belongs to the address that it was opened at.
/** @param {() => void} show */
export function followAddress(show) {
  function follow() {
    document.querySelectorAll("dialog").forEach((dialog) => dialog.close(""));
    readAddress();
    show();
  }
  addEventListener("hashchange", () => location.hash !== shownHash && follow());
  addEventListener("popstate", () => {
    // The entry of a closed dialog shows the same as the one before it, so Back would seem to do nothing.
    const isRepeated = wasDialogEntry && history.state === "before dialog";
    wasDialogEntry = history.state === "dialog";
    if (location.hash !== shownHash || document.querySelector("dialog[open]")) follow();
    else if (isRepeated) history.back();
  });
  follow();
}

// Makes a control change its part of the address. `position` names the page that then no longer applies.
/** @param {string} id @param {string} position */
export function bindControl(id, position = "") {
  const control = /** @type {HTMLInputElement} */ ($(id));
  control.oninput = control.onchange = () => {
    if (control.value !== view[id]) go(linkHere({ [id]: control.value, [position]: "" }), { replaces: true });
  };
}
