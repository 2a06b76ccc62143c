// Whatever comes from the cluster reaches the page through setText() alone, so it stays text.

export const $ = (id) => document.getElementById(id);

// Browsers break lines after a hyphen, which would split an option of a command.
function keptTogether(word) {
  return word.includes("-") ? Object.assign(document.createElement("span"), { className: "word", textContent: word }) : word;
}

// Text that has not changed is left alone: it may be selected, or be read aloud again.
export function setText(element, value) {
  if (element.textContent === String(value)) return;
  if ("commands" in element.dataset) element.replaceChildren(...value.split(/(\s+)/).map(keptTogether));
  else element.textContent = value;
}

export function fill(row, values) {
  for (const element of row.querySelectorAll("[data-text]")) {
    setText(element, values[element.dataset.text]);
    element.classList.toggle("zero", ["0", "0%", "–"].includes(element.textContent));
  }
}

// Gives `parent` one copy of a template for each item. Rows are kept by key, and so is the focus.
export function drawRows(parent, template, items, keyOf, draw) {
  const focused = document.activeElement;
  const old = new Map([...parent.children].map((row) => [row.dataset.key, row]));
  const rows = items.map((item) => {
    const key = String(keyOf(item));
    const row = old.get(key) ?? $(template).content.firstElementChild.cloneNode(true);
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
