import type { ChangesEvent, KeyEntry, KeysAnswer } from "../src/api-types.js";
import { call } from "./api.js";
import { keyLabel, previewOf, textToBase64 } from "./bytes.js";
import { button, element, emptyState, table, update } from "./element.js";
import { readEvents } from "./event-source.js";
import { bytes, count, counted } from "./format.js";
import { KeyPanel } from "./key-panel.js";
import type { Page, View } from "./page.js";

const pageKeys = 50;
const typingMs = 250;
const retryMs = 1_000;

/** Lists the store's keys by prefix, with paging and live updates. */
export function keysView(page: Page): View {
  const view = new KeysView(page);
  return { root: view.root, close: () => view.close() };
}

class KeysView {
  readonly root: HTMLElement;
  readonly #page: Page;
  readonly #prefix = element("input", {
    type: "search",
    placeholder: "config/",
    "aria-label": "Keys that start with",
    autocomplete: "off",
    spellcheck: "false",
  });
  readonly #showsInternal = element("input", { type: "checkbox" });
  readonly #summary = element("p", { class: "summary", role: "status" });
  readonly #list = element("div", { class: "list" });
  readonly #panel: KeyPanel;
  /** The `after` cursor of each page visited so far; empty for the first page. */
  #pages: string[] = [""];
  #entries: readonly KeyEntry[] = [];
  #answer: KeysAnswer | undefined;
  /** Keys to highlight because they changed since the last render. */
  #fresh = new Set<string>();
  #typing = 0;
  /** Timer for the pending reload of this page of keys; 0 if there is none. */
  #reloadTimer = 0;
  #watch = new AbortController();

  constructor(page: Page) {
    this.#page = page;
    this.#panel = new KeyPanel(page, () => this.#load());
    this.#prefix.addEventListener("input", () => {
      clearTimeout(this.#typing);
      this.#typing = setTimeout(() => this.#turnTo([""]), typingMs);
    });
    const search = element("label", { class: "search" }, "Keys that start with", this.#prefix);
    this.#showsInternal.addEventListener("change", () => this.#turnTo([""]));
    const internal = element(
      "label",
      { class: "check" },
      this.#showsInternal,
      "Show internal keys",
    );
    const bar = element("div", { class: "bar" }, search, internal);
    if (page.session.level === "full") {
      bar.append(button("New key…", () => this.#panel.create(this.#prefix.value)));
    }
    const columns = element("div", { class: "columns" }, this.#list, this.#panel.root);
    this.root = element("div", { class: "keys" }, bar, this.#summary, columns);
    this.#load();
  }

  close(): void {
    clearTimeout(this.#typing);
    clearTimeout(this.#reloadTimer);
    this.#watch.abort();
    this.#panel.close();
  }

  #turnTo(pages: string[]): void {
    this.#pages = pages;
    this.#load();
  }

  #load(): void {
    this.#page.attempt(async () => {
      const selection = this.#selection();
      const after = this.#pages.at(-1) ?? "";
      const answer = await call<KeysAnswer>("keys", { ...selection, after, limit: pageKeys });
      // The user kept typing, so a newer request is in flight.
      if (JSON.stringify(selection) !== JSON.stringify(this.#selection())) return;
      this.#answer = answer;
      this.#entries = answer.entries;
      this.#draw();
      this.#follow(selection, answer.revision);
      // Changes between the end of the old watch and the start of the new one were not reported.
      this.#panel.refresh();
    });
  }

  #selection(): object {
    return { prefix: textToBase64(this.#prefix.value), hideInternal: !this.#showsInternal.checked };
  }

  /** Watches from the revision that was read, so that no change is missed. */
  #follow(selection: object, revision: number): void {
    this.#watch.abort();
    this.#watch = new AbortController();
    const { signal } = this.#watch;
    const listeners = { changes: (event: ChangesEvent) => this.#changed(event) };
    const goOn = async (): Promise<void> => {
      await readEvents("watch", { ...selection, revision }, listeners, signal).catch(
        () => undefined,
      );
      await new Promise((resolve) => setTimeout(resolve, retryMs));
      // Reload, because changes may have been missed when the watch ended.
      if (!signal.aborted && this.root.isConnected) this.#load();
    };
    void goOn();
  }

  #changed({ changes, skipped, revision }: ChangesEvent): void {
    const answer = this.#answer;
    if (answer === undefined) return;
    const byKey = new Map(this.#entries.map((entry) => [entry.key, entry]));
    let isNew = skipped > 0;
    for (const { key, entry } of changes) {
      this.#fresh.add(key);
      if (entry === null) isNew = byKey.delete(key) || isNew;
      else if (byKey.has(key)) byKey.set(key, entry);
      else isNew = true;
    }
    this.#answer = { ...answer, revision };
    this.#entries = [...byKey.values()];
    this.#draw(skipped);
    this.#panel.changed(changes);
    // Only the node knows which keys belong on this page. Further changes share this reload.
    if (isNew && this.#reloadTimer === 0) {
      this.#reloadTimer = setTimeout(() => {
        this.#reloadTimer = 0;
        this.#load();
      }, retryMs);
    }
  }

  #draw(skipped = 0): void {
    const answer = this.#answer;
    if (answer === undefined) return;
    const from = this.#pages.length - 1;
    const total = counted(answer.count + from * pageKeys, "key");
    const dropped = skipped > 0 ? ` · ${counted(skipped, "change")} too fast to show` : "";
    const hidden = answer.hidden > 0 ? " · internal keys are hidden" : "";
    this.#summary.textContent = `${total}${hidden} · revision ${count(answer.revision)} · live${dropped}`;
    if (this.#entries.length === 0 && from === 0) {
      const empty = answer.hidden > 0 ? "The store has only internal keys" : "The store is empty";
      const text = this.#prefix.value === "" ? empty : "No keys match this prefix";
      update(this.#list, emptyState(text));
      return;
    }
    const names = ["Key", "Value", "Size", "Revision", "Lease"];
    const rows = this.#entries.map((entry) => this.#rowOf(entry));
    update(this.#list, table(names, rows, "rows short"), this.#pager(answer));
    this.#fresh.clear();
  }

  #rowOf(entry: KeyEntry): HTMLElement {
    const { key, preview, valueBytes, modRevision, lease } = entry;
    const open = button(keyLabel(key), () => this.#panel.open(key), "key");
    const value = valueBytes === 0 ? "" : previewOf(preview, valueBytes);
    return element(
      "tr",
      { class: this.#fresh.has(key) ? "fresh" : undefined, "data-key": key },
      element("td", {}, open),
      element("td", { class: "value" }, value),
      element("td", { class: "number", "data-label": "size" }, bytes(valueBytes)),
      element("td", { class: "number", "data-label": "revision" }, count(modRevision)),
      element("td", { class: "number", "data-label": "lease" }, lease === 0 ? "" : String(lease)),
    );
  }

  #pager({ more }: KeysAnswer): HTMLElement {
    const at = this.#pages.length;
    const back = button("Back", () => this.#turnTo(this.#pages.slice(0, -1)));
    const last = this.#entries.at(-1)?.key ?? "";
    const next = button("Next", () => this.#turnTo([...this.#pages, last]));
    back.disabled = at === 1;
    next.disabled = !more;
    const place = element("span", {}, `Page ${at}`);
    return element("nav", { class: "pager", "aria-label": "Pages" }, back, place, next);
  }
}
