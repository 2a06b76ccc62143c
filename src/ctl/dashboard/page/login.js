// The login page has the address of the page that was requested, so a reload follows the link.

import { errorOf } from "./page_state.js";

const form = document.querySelector("form");

async function logIn() {
  if (location.protocol !== "https:") throw new Error("The password was not sent. Open this page with https://.");
  const body = JSON.stringify(Object.fromEntries(new FormData(form)));
  const response = await fetch("login", { method: "POST", headers: { "X-Coolbeans-Page": "1" }, body });
  if (!response.ok) throw await errorOf(response);
  if (location.pathname.endsWith("/")) location.reload();
  else location.replace("./");
}

form.onsubmit = (event) => {
  event.preventDefault();
  logIn().catch((error) => (document.getElementById("trouble").textContent = error.message));
};
