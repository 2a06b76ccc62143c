// The bar below a list, which tells the place in it, and turns its pages.

import { $, setText } from "./page_draw.js";
import { go, linkHere } from "./page_links.js";
import { view } from "./page_state.js";
import { count, number } from "./page_text.js";

/** @param {string} part */
export const pageNumber = (part = "page") => Number(view[part] || 1);

// Returns the number of rows before the page.
/** @param {number} size @param {string} part */
export const rowsBefore = (size, part = "page") => (pageNumber(part) - 1) * size;

// `previous` and `next` are the changes of the address, or null if there is no such page.
/** @param {HTMLElement} nav @param {string} text @param {Parts} previous @param {Parts} next */
export function drawPager(nav, text, previous, next) {
  setText(nav.querySelector("p"), text);
  nav.hidden = !text && !previous && !next;
  nav.querySelectorAll("button").forEach((button, i) => {
    const changes = [previous, next][i];
    Object.assign(button, { disabled: !changes, hidden: !previous && !next });
    button.onclick = () => {
      const top = nav.closest("section").querySelector(":scope > table, :scope > ul");
      go(linkHere(changes));
      if (top.getBoundingClientRect().top < 0) top.scrollIntoView();
    };
  });
}

// Draws the bar of a list whose pages have `size` rows.
/** @param {string} id @param {number} size @param {number} total @param {string} noun @param {string} part */
export function drawPages(id, size, total, noun, part = "page") {
  const [page, before] = [pageNumber(part), rowsBefore(size, part)];
  const rows = before < total ? `${number(before + 1)} to ${number(Math.min(total, before + size))}` : "None";
  const turn = (/** @type {number} */ to) => ({ [part]: to > 1 ? to : "" });
  const previous = page > 1 ? turn(Math.min(page - 1, Math.ceil(total / size))) : null;
  const next = before + size < total ? turn(page + 1) : null;
  drawPager($(id), previous || next ? `${rows} of ${count(total, noun)}` : "", previous, next);
}
