// The blocked and the largest groups of the chosen tube.

import { action } from "./page_dialogs.js";
import { $, drawRows, fill, setText } from "./page_draw.js";
import { openJob } from "./page_job.js";
import { linkTo } from "./page_links.js";
import { api, view } from "./page_state.js";
import { count, number, time } from "./page_text.js";

function drawGroup(row, { name, text, jobs, reserved, blocker, blocked_ms }) {
  fill(row, {
    text,
    jobs: number(jobs),
    reserved: number(reserved),
    blocked: blocker ? time(blocked_ms) : "–",
    id: blocker?.id ?? "",
    state: blocker?.state ?? "",
  });
  Object.assign(row, { title: text, className: blocker?.state ?? "" });
  if (name) row.querySelector("a").href = linkTo(view.tube, { group: name }); // an address cannot hold other bytes
  Object.assign(row.querySelector("button"), { hidden: !blocker, onclick: action(() => openJob(blocker.id)) });
}

function draw({ chosen }, lists) {
  $("groups").hidden = !lists;
  if (!lists) return;
  const groups = new Map([...lists.blocked, ...lists.largest].map((group) => [group.text, group]));
  drawRows($("group-rows"), "group-row", [...groups.values()], (group) => group.text, drawGroup);
  const { count: total, blocked, jobs } = chosen.groups;
  const ungrouped = chosen.ready + chosen.reserved + chosen.delayed + chosen.buried - jobs;
  const notes = [
    `${count(total, "group")}, ${number(blocked)} blocked.`,
    total > groups.size && "The longest blocked and the largest are shown.",
    ungrouped && `${count(ungrouped, "job")} without a group.`,
  ];
  setText($("groups-note"), notes.filter(Boolean).join(" "));
}

export default {
  id: "groups",
  isShown: () => !view.name && view.tube,
  enter: () => draw({}),
  load: ({ chosen }) => chosen?.groups && api("GET", "groups", { tube: view.tube }),
  draw,
};
