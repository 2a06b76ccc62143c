// The blocked, the closed and the largest groups of the chosen tube.

import { action, agrees } from "./page_dialogs.js";
import { $, drawRows, fill, setText } from "./page_draw.js";
import { openJob } from "./page_job.js";
import { linkTo } from "./page_links.js";
import { api, view } from "./page_state.js";
import { count, number, time, visible } from "./page_text.js";

/** @param {string} group @param {string} text @param {boolean} isPaused */
async function pauseOrResume(group, text, isPaused) {
  const { tube } = view;
  const [verb, effect] = isPaused ? ["Resume", "Workers get its jobs again."] : ["Pause", "Workers get none of its jobs. Other groups continue."];
  const target = `the group ${text} of ${tube}`;
  if (await agrees(verb, target, effect)) {
    /** @type {{warnings: string[]}} */
    const { warnings } = await api("POST", "pause-group", { tube, group, time: isPaused ? 0 : $("pause-time").value });
    return [`${verb}d ${target}.`, ...warnings.map((warning) => `Warning: ${warning}.`)].join(" ");
  }
}

/** @param {HTMLElement} row @param {Group} group */
function drawGroup(row, { name, text: escaped, jobs, batch_left, reserved, closed, blocker, blocked_ms }) {
  const text = visible(name) || escaped;
  const isPaused = closed?.cause === "pause";
  fill(row, {
    text,
    jobs: batch_left === undefined ? number(jobs) : `${number(batch_left)} left + ${number(jobs - batch_left)} last`,
    reserved: number(reserved),
    cause: closed?.cause.replace("group-", "") ?? "",
    left: closed ? time(closed.left_ms) : "–",
    verb: isPaused ? "Resume" : "Pause",
    blocked: blocker ? time(blocked_ms) : "–",
    id: blocker?.id ?? "",
    state: blocker?.state ?? "",
  });
  Object.assign(row, { title: text, className: blocker?.state ?? "" });
  if (name) row.querySelector("a").href = linkTo(view.tube, { group: name }); // an address cannot hold other bytes
  const [job, pause] = row.querySelectorAll("button");
  Object.assign(job, { hidden: !blocker, onclick: action(() => openJob(blocker.id)) });
  Object.assign(pause, { hidden: !name, onclick: action(() => pauseOrResume(name, text, isPaused)) });
}

/** @param {Overview} overview @param {Groups} lists */
function draw(overview, lists) {
  $("groups").hidden = !lists;
  if (!lists) return;
  const { chosen } = overview;
  const groups = new Map([...lists.blocked, ...lists.largest, ...lists.closed].map((group) => [group.text, group]));
  drawRows($("group-rows"), "group-row", [...groups.values()], (group) => group.text, drawGroup);
  const { count: total, blocked, closed, jobs } = chosen.groups;
  const ungrouped = chosen.ready + chosen.reserved + chosen.delayed + chosen.buried - jobs;
  const notes = [
    `${count(total, "group")}, ${number(blocked)} blocked.`,
    closed && `${number(closed)} closed with ready jobs.`,
    total > groups.size && "The paused, the longest blocked and the largest are shown.",
    ungrouped && `${count(ungrouped, "job")} without a group.`,
  ];
  setText($("groups-note"), notes.filter(Boolean).join(" "));
}

/** @type {View} */
export default {
  id: "groups",
  isShown: () => !view.name && view.tube,
  enter: () => draw(null, null),
  load: ({ chosen }) => chosen?.groups && api("GET", "groups", { tube: view.tube }),
  draw,
};
