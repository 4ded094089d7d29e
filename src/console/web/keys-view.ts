import type { ChangesEvent } from "../api-types.ts";
import type { FolderAnswer } from "../space-api-types.ts";
import { call } from "./api.ts";
import { decoded, keyLabel, previewOf, textToBase64 } from "./bytes.ts";
import { button, element, emptyState, table, update } from "./element.ts";
import { readEvents } from "./event-source.ts";
import { bytes, count, counted, duration } from "./format.ts";
import { breadcrumbs, folderOf, keyOfParam, keyParam } from "./key-links.ts";
import { KeyPanel } from "./key-panel.ts";
import type { Page, View } from "./page.ts";
import { isLasting, pauseMs } from "./polling.ts";
import { hrefOf } from "./route.ts";

type Entry = FolderAnswer["entries"][number];

const typingMs = 250;
const retryMs = 1_000;

/** Lists the store's keys as folders or by prefix, with paging and live updates. */
export function keysView(page: Page): View {
  const view = new KeysView(page);
  return { root: view.root, close: () => view.close() };
}

class KeysView {
  readonly root: HTMLElement;
  readonly #page: Page;
  readonly #search = element("input", {
    type: "search",
    placeholder: "config/",
    "aria-label": "Keys that start with",
    autocomplete: "off",
    spellcheck: "false",
  });
  readonly #showsFolders = element("input", { type: "checkbox" });
  readonly #showsInternal = element("input", { type: "checkbox" });
  readonly #path = element("div");
  readonly #summary = element("p", { class: "summary", role: "status" });
  readonly #list = element("div", { class: "list" });
  readonly #panel: KeyPanel;
  /** In base64, because the name of a folder need not be text. */
  #prefix = "";
  /** The `after` cursor of each page visited so far; empty for the first page. */
  #pages: string[] = [""];
  #entries: readonly Entry[] = [];
  #answer: FolderAnswer | undefined;
  /** When the answer arrived, from which its times to expiry count. */
  #answeredMs = 0;
  #answeredPrefix = "";
  /** Keys to highlight because they changed since the last render. */
  #fresh = new Set<string>();
  #typing = 0;
  /** Timer for the pending reload of this page of keys; 0 if there is none. */
  #reloadTimer = 0;
  readonly #countdown = setInterval(() => this.#drawList(), 1_000);
  #watch = new AbortController();
  #isClosed = false;

  constructor(page: Page) {
    const { params } = page.route;
    this.#page = page;
    this.#panel = new KeyPanel(
      page,
      () => this.#load(),
      () => this.#record("pushState"),
    );
    this.#setPrefix(keyOfParam(params, "prefix"));
    this.#showsFolders.checked = !params.has("flat");
    this.#showsInternal.checked = params.has("internal");
    const restart = (): void => {
      this.#record("replaceState");
      this.#turnTo([""]);
    };
    this.#search.addEventListener("input", () => {
      clearTimeout(this.#typing);
      this.#prefix = textToBase64(this.#search.value);
      this.#typing = window.setTimeout(restart, typingMs);
    });
    const search = element("label", { class: "search" }, "Keys that start with", this.#search);
    const check = (box: HTMLElement, text: string): HTMLElement => {
      box.addEventListener("change", restart);
      return element("label", { class: "check" }, box, text);
    };
    const boxes = [
      check(this.#showsFolders, "Folders"),
      check(this.#showsInternal, "Show internal keys"),
    ];
    const bar = element("div", { class: "bar" }, search, ...boxes);
    if (page.session.level === "full") {
      bar.append(button("New key…", () => this.#panel.create(this.#search.value)));
    }
    const columns = element("div", { class: "columns" }, this.#list, this.#panel.root);
    this.root = element("div", { class: "keys" }, bar, this.#path, this.#summary, columns);
    const key = keyOfParam(params, "key");
    if (key !== "") this.#panel.open(key);
    this.#load();
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#typing);
    clearTimeout(this.#reloadTimer);
    clearInterval(this.#countdown);
    this.#watch.abort();
    this.#panel.close();
  }

  #setPrefix(prefix: string): void {
    this.#prefix = prefix;
    this.#search.value = decoded(Uint8Array.fromBase64(prefix)) ?? keyLabel(prefix);
  }

  #hrefOf(prefix: string, key?: string): string {
    return hrefOf(["keys"], {
      ...keyParam("prefix", prefix),
      ...keyParam("key", key),
      flat: this.#showsFolders.checked ? undefined : "1",
      internal: this.#showsInternal.checked ? "1" : undefined,
    });
  }

  /** Puts what is shown into the address bar. Unlike following a link, this keeps the view. */
  #record(how: "pushState" | "replaceState"): void {
    // While the view is being built, the address is where its state came from.
    if (!this.#list.isConnected) return;
    const href = this.#hrefOf(this.#prefix, this.#panel.key);
    if (href !== location.hash) history[how](null, "", href);
  }

  #linkTo(prefix: string, label: string, className?: string): HTMLElement {
    const link = element("a", { href: this.#hrefOf(prefix), class: className }, label);
    link.onclick = (event) => {
      if (event.ctrlKey || event.metaKey || event.shiftKey) return;
      event.preventDefault();
      this.#panel.close();
      this.#setPrefix(prefix);
      this.#record("pushState");
      this.#turnTo([""]);
      // The link is about to disappear, so the keyboard continues from the path.
      this.#path.querySelector<HTMLElement>("[aria-current]")?.focus();
    };
    return link;
  }

  #turnTo(pages: string[]): void {
    this.#pages = pages;
    this.#load();
  }

  #load(): void {
    const linkTo = (prefix: string, label: string) => this.#linkTo(prefix, label);
    update(this.#path, breadcrumbs(this.#prefix, /[^/]*\/|[^/]+/g, linkTo));
    this.#page.attempt(async () => {
      const selection = this.#selection();
      const startedMs = performance.now();
      const answer = await call<FolderAnswer>("folder", selection).catch((error: unknown) => {
        if (!isLasting(error) && !this.#isClosed) this.#reloadSoon();
        throw error;
      });
      // The user kept typing, so a newer request is in flight.
      if (this.#isClosed || JSON.stringify(selection) !== JSON.stringify(this.#selection())) return;
      this.#answer = answer;
      this.#answeredMs = performance.now();
      this.#answeredPrefix = this.#prefix;
      this.#entries = answer.entries;
      this.#draw();
      this.#follow(selection, answer.revision, this.#answeredMs - startedMs);
      // Changes between the end of the old watch and the start of the new one were not reported.
      this.#panel.refresh();
    });
  }

  #selection(): object {
    return {
      prefix: this.#prefix,
      after: this.#pages.at(-1) ?? "",
      recursive: !this.#showsFolders.checked,
      hideInternal: !this.#showsInternal.checked,
    };
  }

  /**
   * Watches from the revision that was read, so that no change is missed. A console that cannot keep
   * a response open ends the watch at once, which makes this a poll.
   */
  #follow(selection: object, revision: number, loadMs: number): void {
    this.#watch.abort();
    this.#watch = new AbortController();
    const { signal } = this.#watch;
    const listeners = { changes: (event: ChangesEvent) => this.#changed(event) };
    const goOn = async (): Promise<void> => {
      await readEvents("watch", { ...selection, revision }, listeners, signal).catch(
        () => undefined,
      );
      await new Promise((resolve) => setTimeout(resolve, pauseMs(retryMs, loadMs)));
      // Reload, because changes may have been missed when the watch ended.
      if (!signal.aborted && this.root.isConnected) this.#load();
    };
    void goOn();
  }

  #changed({ changes, skipped, revision }: ChangesEvent): void {
    const answer = this.#answer;
    if (answer === undefined) return;
    const byKey = new Map(this.#entries.map((entry) => [entry.key, entry]));
    for (const { key, entry } of changes) {
      const shown = byKey.get(key);
      // A key that ends in a slash has the name of its folder.
      if (shown !== undefined && "keys" in shown) continue;
      this.#fresh.add(key);
      if (entry === null) byKey.delete(key);
      else if (shown !== undefined) byKey.set(key, { ...shown, ...entry });
    }
    this.#answer = { ...answer, revision };
    this.#entries = [...byKey.values()];
    this.#draw(skipped);
    this.#panel.changed(changes);
    // Only the node knows the keys of this page, their expiry and the sizes of the folders. Further
    // changes share this reload.
    this.#reloadSoon();
  }

  #reloadSoon(): void {
    this.#reloadTimer ||= window.setTimeout(() => {
      this.#reloadTimer = 0;
      this.#load();
    }, retryMs);
  }

  #draw(skipped = 0): void {
    const answer = this.#answer;
    if (answer === undefined) return;
    const total = counted(answer.count, "key");
    const dropped = skipped > 0 ? ` · ${counted(skipped, "change")} too fast to show` : "";
    const hidden = answer.hidden > 0 ? " · internal keys are hidden" : "";
    this.#summary.textContent = `${total}${hidden} · revision ${count(answer.revision)} · live${dropped}`;
    this.#drawList();
  }

  #drawList(): void {
    const answer = this.#answer;
    if (answer === undefined) return;
    if (this.#entries.length === 0 && this.#pages.length === 1) {
      const empty = answer.hidden > 0 ? "The store has only internal keys" : "The store is empty";
      update(this.#list, emptyState(this.#prefix === "" ? empty : "No keys match this prefix"));
      return;
    }
    const names = ["Key", "Value", "Size", "Revision", "Expires"];
    const rows = this.#entries.map((entry) => this.#rowOf(entry));
    update(this.#list, table(names, rows, "rows short"), this.#pager(answer));
    this.#fresh.clear();
  }

  #rowOf(entry: Entry): HTMLElement {
    const { key } = entry;
    // The path is shown above, and would push the names out of their column.
    const name = btoa(atob(key).slice(atob(folderOf(this.#answeredPrefix)).length)) || key;
    const open =
      "keys" in entry
        ? this.#linkTo(key, keyLabel(name), "key")
        : button(keyLabel(name), () => this.#panel.open(key), "key");
    open.setAttribute("aria-label", keyLabel(key));
    if ("keys" in entry) {
      return element(
        "tr",
        { "data-key": key },
        element("td", {}, open),
        element("td", { class: "note", colspan: "4" }, counted(entry.keys, "key")),
      );
    }
    const { preview, valueBytes, modRevision, lease, expiresInMs } = entry;
    const value = valueBytes === 0 ? "" : previewOf(preview, valueBytes);
    const leftMs = (expiresInMs ?? 0) - (performance.now() - this.#answeredMs);
    const left = expiresInMs === undefined ? "never" : `in ${duration(Math.max(1_000, leftMs))}`;
    return element(
      "tr",
      { class: this.#fresh.has(key) ? "fresh" : undefined, "data-key": key },
      element("td", {}, open),
      element("td", { class: "value" }, value),
      element("td", { class: "number", "data-label": "size" }, bytes(valueBytes)),
      element("td", { class: "number", "data-label": "revision" }, count(modRevision)),
      // Renewals are not changes of the key, so a countdown would be wrong for a lease.
      element("td", { "data-label": "expires" }, lease === 0 ? left : `with lease ${lease}`),
    );
  }

  #pager({ more }: FolderAnswer): HTMLElement {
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
