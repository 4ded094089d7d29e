import { revealed } from "./escapes.ts";

export type Child = Node | string | undefined | false;
type Attributes = Readonly<Record<string, string | boolean | undefined>>;

/**
 * Creates an element. Strings become text nodes with their hidden characters revealed, so stored
 * text is never parsed as HTML and cannot reorder the page.
 */
export function element<Name extends keyof HTMLElementTagNameMap>(
  name: Name,
  attributes: Attributes = {},
  ...children: readonly Child[]
): HTMLElementTagNameMap[Name] {
  const made = document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) {
    if (value === true) made.setAttribute(key, "");
    else if (typeof value === "string")
      made.setAttribute(key, key === "title" ? revealed(value) : value);
  }
  for (const child of children) {
    if (child) made.append(typeof child === "string" ? revealed(child) : child);
  }
  return made;
}

export function button(text: string, onClick: () => void, className = ""): HTMLButtonElement {
  const made = element("button", { type: "button", class: className }, text);
  // Set as a property so that `update` can copy it.
  made.onclick = onClick;
  return made;
}

/** The placeholder for a view that has no rows. */
export function emptyState(title: string, ...more: readonly Child[]): HTMLElement {
  return element("section", { class: "empty" }, element("h2", {}, title), ...more);
}

export function note(...children: readonly Child[]): HTMLElement {
  return element("p", { class: "note" }, ...children);
}

/** A headline figure, for a `dl` with the class `tiles`. */
export function tile(name: string, value: Child, remark: Child): HTMLElement {
  return element(
    "div",
    {},
    element("dt", {}, name),
    element("dd", { class: "value" }, value),
    element("dd", { class: "note" }, remark),
  );
}

/** A list of names and values, without the pairs that have no value. */
export function facts(pairs: readonly (readonly [string, Child])[]): HTMLElement {
  const items = pairs.flatMap(([name, value]) =>
    value ? [element("dt", {}, name), element("dd", {}, value)] : [],
  );
  return element("dl", { class: "facts" }, ...items);
}

/** A table with a row of column titles. */
export function table(
  titles: readonly string[],
  rows: readonly Node[],
  className = "rows",
): HTMLElement {
  const head = element("tr", {}, ...titles.map((text) => element("th", { scope: "col" }, text)));
  return element(
    "table",
    { class: className },
    element("thead", {}, head),
    element("tbody", {}, ...rows),
  );
}

export function byId(id: string): HTMLElement {
  const found = document.getElementById(id);
  if (found === null) throw new Error(`the page has no element ${id}`);
  return found;
}

/**
 * Patches the content of `root` to match `children`, touching only what differs. Lists change
 * several times a second, and replacing them would disrupt clicks, focus and screen readers.
 * Elements with different `data-key`s are never reused for each other.
 */
export function update(root: Element, ...children: readonly Child[]): void {
  const wanted = element("div", {}, ...children);
  updateChildren(root, wanted);
}

function updateChildren(root: Element, wanted: Element): void {
  const present = [...root.childNodes];
  const next = [...wanted.childNodes];
  for (const [at, child] of next.entries()) {
    const old = present[at];
    if (old === undefined) root.append(child);
    else if (!updateNode(old, child)) old.replaceWith(child);
  }
  for (const old of present.slice(next.length)) old.remove();
}

/** Patches `old` to match `wanted`. Returns false if it must be replaced instead. */
function updateNode(old: ChildNode, wanted: ChildNode): boolean {
  if (old instanceof Text && wanted instanceof Text) {
    if (old.data !== wanted.data) old.data = wanted.data;
    return true;
  }
  if (!(old instanceof HTMLElement && wanted instanceof HTMLElement)) return false;
  if (old.tagName !== wanted.tagName || old.dataset.key !== wanted.dataset.key) return false;
  // The user decides what is expanded.
  if (old instanceof HTMLDetailsElement) wanted.toggleAttribute("open", old.open);
  for (const { name } of [...old.attributes]) {
    if (!wanted.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of wanted.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  old.onclick = wanted.onclick;
  updateChildren(old, wanted);
  return true;
}
