// The large graph: finished and failed runs of the cluster or the open tube, by the time of day.

import { $, fill, setText } from "./page_draw.js";
import { drawSeries, past, pointsOf, topOf } from "./page_graphs.js";
import { view } from "./page_state.js";
import { number, timeOfDay } from "./page_text.js";

const PERIOD_MIN_MS = 60000;
const SECONDS_BELOW_MS = 600000; // a longer period has labels without seconds

function draw({ total, chosen, chosen_history }) {
  const [now, history] = view.tube ? [chosen, chosen_history] : [total, past.history?.total];
  const figuresOf = (sample) => (view.tube ? sample.tubes.get(view.tube) : sample.total);
  const series = ["finished_per_min", "failures_per_min"].map((key) => pointsOf(history?.[key], (sample) => figuresOf(sample)?.[key], Infinity));
  const period = Math.max(PERIOD_MIN_MS, series[0].at(-1)[0] - series[0][0][0]);
  const top = topOf(series.flat());
  $("runs").querySelectorAll("g").forEach((group, i) => drawSeries(group, series[i], period, top));
  setText($("runs").querySelector(".top"), top ? number(top) : "");
  [...$("runs-times").children].reverse().forEach((label, i, { length }) => {
    setText(label, timeOfDay(Date.now() - (period * i) / (length - 1)).slice(11, period < SECONDS_BELOW_MS ? 19 : 16));
  });
  setText($("runs-title"), `Runs/min${view.tube && ` of ${view.tube}`}`);
  fill($("runs"), { finished: `${number(now?.finished_per_min ?? 0)} finished`, failed: `${number(now?.failures_per_min ?? 0)} failed` });
}

export default { id: "runs", isShown: () => !view.name, draw };
