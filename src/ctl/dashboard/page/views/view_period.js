// The period that selects the failed, retrying or finished jobs, in the browser's zone.

import { $, setText } from "./page_draw.js";
import { hasPeriod, linkTo, selectors } from "./page_links.js";
import { refresh, view } from "./page_state.js";
import { timeOfDay } from "./page_text.js";

const ENDS = { since: "from", until: "to" };

const isTime = (text) => /^\d{1,11}$/.test(text);
const linkWith = (period) => linkTo(view.tube, { view: view.name, ...selectors(), ...period });
const localOf = (seconds) => timeOfDay(seconds * 1000).replace(" ", "T");
const dateOf = (end) => (isTime(view[end]) ? new Date(view[end] * 1000) : new Date());

// An hour repeats when daylight saving ends, so a time keeps its offset if it can.
function secondsOf(end) {
  const { value } = $(end);
  if (!value) return "";
  const same = Date.parse(`${value}Z`) / 1000 + dateOf(end).getTimezoneOffset() * 60;
  return String(localOf(same).startsWith(value) ? same : Date.parse(value) / 1000);
}

function findProblem() {
  for (const [end, label] of Object.entries(ENDS)) {
    if (view[end] && !isTime(view[end])) return [end, `The address has no valid “${end}”, which is a Unix time in seconds. Set the period again.`];
    if (!$(end).validity.valid) return [end, `The time “${label}” is incomplete or invalid. Enter a date and a time, or clear the period.`];
  }
  return view.since && view.until && Number(view.since) > Number(view.until) ? ["until", "The period ends before it begins."] : [];
}

// A time that is half typed must not widen the selection, so nothing is selected meanwhile.
function validate() {
  const [invalid, problem = ""] = findProblem();
  for (const end of Object.keys(ENDS)) $(end).ariaInvalid = end === invalid;
  setText($("period-problem"), problem);
  setText($("period-scope"), view.since || view.until || problem ? "This period" : "");
  document.body.classList.toggle("bad-period", Boolean(problem));
  if (problem !== view.periodProblem) refresh();
  view.periodProblem = problem;
}

function enter() {
  setText($("period-title"), view.name === "finished" ? "Finished" : "Last failure");
  $("period-scope").href = linkWith({ since: "", until: "" });
  for (const end of Object.keys(ENDS)) {
    // Setting the same time again would interrupt typing.
    if (!$(end).matches(":focus") || secondsOf(end) !== view[end]) $(end).value = isTime(view[end]) ? localOf(view[end]) : "";
    const parts = new Intl.DateTimeFormat("en", { timeZoneName: "short" }).formatToParts(dateOf(end));
    setText($(`${end}-zone`), parts.find(({ type }) => type === "timeZoneName").value);
  }
  validate();
}

function onEdit() {
  const ends = Object.keys(ENDS);
  const isChanged = ends.some((end) => secondsOf(end) !== (isTime(view[end]) ? view[end] : ""));
  if (isChanged && ends.every((end) => $(end).validity.valid)) location.replace(linkWith({ since: secondsOf("since"), until: secondsOf("until") }));
  else validate();
}

// A field reports no change while it is incomplete.
for (const end of Object.keys(ENDS)) Object.assign($(end), { onchange: onEdit, onkeyup: onEdit, onblur: onEdit });
$("period-scope").onclick = () => {
  if ($("period-scope").hash === location.hash) enter(); // only the fields have something to clear
};

export default { id: "period", isShown: hasPeriod, enter, draw() {} };
