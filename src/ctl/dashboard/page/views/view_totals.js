// The throughput and the totals of all tubes. Each job is counted in one total.

import { $, drawRows, fill } from "./page_draw.js";
import { drawGraph, past, pointsOf } from "./page_graphs.js";
import { linkTo } from "./page_links.js";
import { number, time } from "./page_text.js";

/** @type {{key: string, label: string, tab?: string, format?: Format}[]} */
const CARDS = [
  { key: "runs_per_min", label: "Runs/min", tab: "activity" },
  { key: "failed", label: "Failed", tab: "failed" },
  { key: "retrying", label: "Retrying", tab: "retrying" },
  { key: "failures_per_min", label: "Failures/min", tab: "activity" },
  { key: "due", label: "Ready" },
  { key: "reserved", label: "Reserved", tab: "workers" },
  { key: "scheduled", label: "Delayed" },
  { key: "oldest_due_ms", label: "Oldest ready", format: (ms) => (ms ? time(ms) : "–") },
];

/** @type {View} */
export default {
  id: "totals",
  isShown: () => true,
  draw({ total }) {
    drawRows($("totals"), "total", CARDS, (card) => card.key, (row, { key, label, tab, format = number }) => {
      fill(row, { label, value: format(total[key]) });
      row.className = key;
      if (tab) row.querySelector("a").href = linkTo("", { view: tab });
      drawGraph(row, pointsOf(past.history?.total[key], (sample) => sample.total[key]), format, label);
    });
  },
};
