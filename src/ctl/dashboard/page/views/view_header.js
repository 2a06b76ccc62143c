// The cluster's health and the user.

import { action } from "./page_dialogs.js";
import { $, drawRows, fill, setText } from "./page_draw.js";
import { past } from "./page_graphs.js";
import { bindControl } from "./page_links.js";
import { api } from "./page_state.js";
import { count } from "./page_text.js";

/** @param {User} user */
function drawUser({ name, is_admin, has_session }) {
  document.body.classList.toggle("read-only", !is_admin);
  setText($("user"), name);
  setText($("access"), is_admin ? "" : "read-only");
  $("account").hidden = is_admin && !name;
  $("logout").hidden = !has_session;
}

/** @param {KeptHistory} history */
function drawRange({ total, step_ms }) {
  const minutes = (total.due.length * step_ms) / 60000;
  setText($("day"), `Last ${minutes < 120 ? count(minutes, "minute") : count(Math.round(minutes / 60), "hour")}`);
  $("range").hidden = false;
}

/** @param {string} tone @param {string} text @param {string[]} troubles */
function drawVerdict(tone, text, troubles) {
  $("verdict").className = tone;
  setText($("verdict"), text);
  setText($("trouble"), troubles.join("\n"));
}

// The roles of the last overview may no longer be true, so none of them stays.
/** @param {Error} error @param {Outage} outage */
export function drawOutage(error, { outage }) {
  drawVerdict("bad", outage ? "No leader" : "No answer", [outage?.advice ?? error.message]);
  drawRows($("members"), "member", outage?.members ?? [], (m) => m.name, (row, m) => {
    fill(row, m);
    row.className = m.alive ? "weak" : "bad";
  });
}

// The server needs many seconds to find that no leader replies. It costs no request to say so earlier.
export function drawSilence() {
  drawVerdict("weak", "Waiting for an answer", []);
  $("members").replaceChildren();
}

/** @param {Cluster} cluster */
function drawCluster({ name, members, survives, problem, expiry }) {
  const troubles = members.filter((m) => m.trouble).map((m) => `${m.name}: ${m.trouble}`);
  if (troubles.length) troubles.push("'coolbeans doctor' prints the fix.");
  if (expiry) troubles.push(expiry);
  setText($("cluster"), name);
  const verdict = `Survives ${survives ? count(survives, "failure") : "no failure"}`;
  if (problem) drawVerdict("bad", "Not accepting puts", [`Cause: ${problem}`, ...troubles]);
  else drawVerdict(survives && !expiry ? "good" : "weak", verdict, troubles);
  drawRows($("members"), "member", members, (m) => m.name, (row, m) => {
    const role = m.role === "voter" ? "follows" : m.role;
    fill(row, { name: m.name, role: m.leads ? "leads" : m.trouble ? "unhealthy" : role });
    row.className = m.trouble ? "bad" : "good";
  });
}

$("logout").onclick = action(() => api("POST", "logout").then(() => location.reload()));
bindControl("range");

/** @type {View} */
export default {
  id: "header",
  isShown: () => true,
  draw({ user, cluster, namespace }) {
    setText($("namespace"), namespace ?? "");
    drawUser(user);
    if (past.history) drawRange(past.history);
    if (cluster) drawCluster(cluster);
  },
};
