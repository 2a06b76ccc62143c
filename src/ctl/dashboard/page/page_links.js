// The address has the form #TUBE?view=TAB&job=ID. It also has the SELECTORS, and the controls that differ from their defaults.

import { $ } from "./page_draw.js";
import { refresh, view } from "./page_state.js";

const CONTROLS = { filter: "", sort: "trouble", state: "any", order: "oldest", "activity-filter": "", "event-filter": "", "kinds-by": "by_error" };
const SELECTORS = ["grep", "group", "schedule", "kind", "since", "until"];

// Returns what selects the jobs of a list, besides its tube.
export const selectors = () => Object.fromEntries(SELECTORS.map((key) => [key, view[key]]));

export const period = () => ({ since: view.since, until: view.until });
export const hasPeriod = () => ["failed", "retrying", "finished"].includes(view.name);

let shownHash = ""; // the address that the view belongs to

export function linkTo(tube, more) {
  const changed = Object.keys(CONTROLS).map((id) => [id, $(id).value]).filter(([id, value]) => value !== CONTROLS[id]);
  const query = String(new URLSearchParams([...changed, ...Object.entries(more ?? {}).filter(([, value]) => value)]));
  return `#${tube}${query && `?${query}`}`;
}

export function updateAddress() {
  if (location.hash !== shownHash) return; // readAddress is about to run
  history.replaceState(null, "", linkTo(view.tube, { view: view.name, ...selectors(), job: view.job }));
  shownHash = location.hash;
  for (const link of document.querySelectorAll("a[data-view]")) {
    // Another list of jobs keeps the tube and the period, and the list's own tab clears them.
    const keeps = "ofList" in link.dataset && hasPeriod() && link.dataset.view !== view.name;
    link.href = linkTo(keeps || "ofTube" in link.dataset ? view.tube : "", { view: link.dataset.view, ...(keeps && period()) });
  }
}

export function readAddress() {
  const [, name, rest] = location.hash.match(/^#?([^?]*)(.*)/);
  const tube = name.replace(/%[2-7][\da-f]/gi, decodeURIComponent); // other programs may encode a link; no tube has a %
  const query = new URLSearchParams(rest);
  const tabs = [...$("tabs").children];
  const tab = tabs.find((link) => link.dataset.view === query.get("view")) ?? tabs[0];
  shownHash = location.hash;
  Object.assign(view, { name: tab.dataset.view, tube, job: query.get("job") });
  for (const key of SELECTORS) view[key] = query.get(key) ?? "";
  if (!hasPeriod()) Object.assign(view, { since: "", until: "" });
  for (const [id, fallback] of Object.entries(CONTROLS)) {
    $(id).value = query.get(id) ?? fallback;
    $(id).value ||= fallback; // a list has no such option
  }
  tabs.forEach((link) => link.setAttribute("aria-current", link === tab && "page"));
  document.title = [view.name && tab.textContent, tube, "coolbeans"].filter(Boolean).join(" · ");
  updateAddress();
}

export function onControl() {
  updateAddress();
  refresh();
}
