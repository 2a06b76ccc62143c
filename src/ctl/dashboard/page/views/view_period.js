// The period that selects the failed, retrying or finished jobs, in the browser's zone.

import { $, setText } from "./page_draw.js";
import { go, hasPeriod, linkWith } from "./page_links.js";
import { refresh, view } from "./page_state.js";
import { timeOfDay } from "./page_text.js";

const ENDS = /** @type {const} */ (["since", "until"]);
const LABELS = { since: "from", until: "to" };

/** @param {string} text */
const isTime = (text) => /^\d{1,11}$/.test(text);
/** @param {number | string} seconds */
const localOf = (seconds) => timeOfDay(Number(seconds) * 1000).replace(" ", "T");
/** @param {"since" | "until"} end */
const dateOf = (end) => (isTime(view[end]) ? new Date(Number(view[end]) * 1000) : new Date());

// An hour repeats when daylight saving ends, so a time keeps its offset if it can.
/** @param {"since" | "until"} end */
function secondsOf(end) {
  const { value } = $(end);
  if (!value) return "";
  const same = Date.parse(`${value}Z`) / 1000 + dateOf(end).getTimezoneOffset() * 60;
  return String(localOf(same).startsWith(value) ? same : Date.parse(value) / 1000);
}

function findProblem() {
  for (const end of ENDS) {
    if (view[end] && !isTime(view[end])) return [end, `The address has no valid “${end}”, which is a Unix time in seconds. Set the period again.`];
    if (!$(end).validity.valid) return [end, `The time “${LABELS[end]}” is incomplete or invalid. Enter a date and a time, or clear the period.`];
  }
  return view.since && view.until && Number(view.since) > Number(view.until) ? ["until", "The period ends before it begins."] : [];
}

// A time that is half typed must not widen the selection, so nothing is selected meanwhile.
function validate() {
  const [invalid, problem = ""] = findProblem();
  for (const end of ENDS) $(end).ariaInvalid = String(end === invalid);
  setText($("period-problem"), problem);
  setText($("period-scope"), view.since || view.until || problem ? "This period" : "");
  document.body.classList.toggle("bad-period", Boolean(problem));
  if (problem !== view.periodProblem) refresh();
  view.periodProblem = problem;
}

const draw = () => ($("period-scope").href = linkWith({ since: "", until: "" }));

function select() {
  draw();
  setText($("period-title"), view.name === "finished" ? "Finished" : "Last failure");
  for (const end of ENDS) {
    // Setting the same time again would interrupt typing.
    if (!$(end).matches(":focus") || secondsOf(end) !== view[end]) $(end).value = isTime(view[end]) ? localOf(view[end]) : "";
    const parts = new Intl.DateTimeFormat("en", { timeZoneName: "short" }).formatToParts(dateOf(end));
    setText($(`${end}-zone`), parts.find(({ type }) => type === "timeZoneName").value);
  }
  validate();
}

function onEdit() {
  const isChanged = ENDS.some((end) => secondsOf(end) !== (isTime(view[end]) ? view[end] : ""));
  if (isChanged && ENDS.every((end) => $(end).validity.valid)) go(linkWith({ since: secondsOf("since"), until: secondsOf("until") }), { replaces: true });
  else validate();
}

// A field reports no change while it is incomplete.
for (const end of ENDS) Object.assign($(end), { onchange: onEdit, onkeyup: onEdit, onblur: onEdit });
$("period-scope").onclick = () => {
  if ($("period-scope").hash === location.hash) select(); // only the fields have something to clear
};

/** @type {View} */
export default { id: "period", isShown: hasPeriod, select, draw };
