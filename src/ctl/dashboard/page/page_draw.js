// Whatever comes from the cluster reaches the page through setText() alone, so it stays text.

/** @type {<Id extends string>(id: Id) => ElementOf<Id>} */
export const $ = (id) => /** @type {never} */ (document.getElementById(id));

// Browsers break lines after a hyphen, which would split an option of a command.
/** @param {string} word */
function keptTogether(word) {
  return word.includes("-") ? Object.assign(document.createElement("span"), { className: "word", textContent: word }) : word;
}

// Text that has not changed is left alone: it may be selected, or be read aloud again.
/** @param {Element} element @param {string | number} value */
export function setText(element, value) {
  if (element.textContent === String(value)) return;
  if (element.hasAttribute("data-commands")) element.replaceChildren(...String(value).split(/(\s+)/).map(keptTogether));
  else element.textContent = String(value ?? "");
}

/** @param {Element} row @param {Parts} values */
export function fill(row, values) {
  for (const element of row.querySelectorAll("[data-text]")) {
    setText(element, values[element.getAttribute("data-text")]);
    element.classList.toggle("zero", ["0", "0%", "–"].includes(element.textContent));
  }
}

/** @param {string} template */
const copyOf = (template) => /** @type {HTMLTemplateElement} */ ($(template)).content.firstElementChild.cloneNode(true);

// Gives `parent` one copy of a template for each item. Rows are kept by key, and so is the focus.
/**
 * @template T
 * @param {Element} parent
 * @param {string} template
 * @param {T[]} items
 * @param {(item: T) => string | number} keyOf
 * @param {(row: HTMLElement, item: T) => void} draw
 */
export function drawRows(parent, template, items, keyOf, draw) {
  const focused = /** @type {HTMLElement} */ (document.activeElement);
  const old = new Map([...parent.children].map((row) => [row.getAttribute("data-key"), row]));
  const rows = items.map((item) => {
    const key = String(keyOf(item));
    const row = /** @type {HTMLElement} */ (old.get(key) ?? copyOf(template));
    old.delete(key);
    row.dataset.key = key;
    draw(row, item);
    return row;
  });
  old.forEach((row) => row.remove());
  rows.forEach((row, i) => {
    if (parent.children[i] !== row) parent.insertBefore(row, parent.children[i] ?? null);
  });
  if (focused !== document.activeElement) focused.focus({ preventScroll: true });
}
