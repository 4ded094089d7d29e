import type { ChangeEntry, KeyAnswer, KeyEntry } from "../api-types.ts";
import type { ExpiringKeyAnswer } from "../space-api-types.ts";
import { call } from "./api.ts";
import {
  asHex,
  asJson,
  asText,
  bestForm,
  decoded,
  keyLabel,
  textToBase64,
  type ValueForm,
} from "./bytes.ts";
import { confirmed } from "./confirm.ts";
import { button, element, update } from "./element.ts";
import { escaped, needsEscapes, unescaped } from "./escapes.ts";
import { bytes, count, duration, time } from "./format.ts";
import type { Page } from "./page.ts";

const FORMS: readonly (readonly [ValueForm, string])[] = [
  ["text", "Text"],
  ["json", "JSON"],
  ["hex", "Hex"],
];

const escapesNote = "Invisible characters are written like \\u200b, and a backslash as \\\\.";

/** The side panel that shows one key and its value, updated live. */
export class KeyPanel {
  readonly root = element("aside", { class: "panel", "aria-label": "Selected key", hidden: true });
  readonly #page: Page;
  readonly #written: () => void;
  readonly #moved: () => void;
  #key: string | undefined;
  #form: ValueForm | undefined;
  #isEditing = false;
  /** When the key expires, by the clock of this browser. */
  #expiresAt: number | undefined;

  /** `moved` is called when the user opens or closes a key. */
  constructor(page: Page, written: () => void, moved: () => void) {
    this.#moved = moved;
    this.#page = page;
    this.#written = written;
  }

  /** The key that is shown. */
  get key(): string | undefined {
    return this.#key;
  }

  open(key: string): void {
    this.#key = key;
    this.#moved();
    this.#form = undefined;
    this.#isEditing = false;
    this.#load(true);
  }

  /** Shows the form for a new key. */
  create(prefix: string): void {
    this.#key = undefined;
    this.#moved();
    const name = element("input", { value: prefix, autocomplete: "off", spellcheck: "false" });
    this.#edit("New key", element("label", {}, "Key", name), "", () => ({
      key: textToBase64(name.value),
      modRevision: 0,
    }));
    name.focus();
  }

  changed(changes: readonly ChangeEntry[]): void {
    if (changes.some(({ key }) => key === this.#key)) this.refresh();
  }

  /** Reloads the key unless the user is editing it. */
  refresh(): void {
    if (!this.#isEditing) this.#load(false);
  }

  close(): void {
    this.#key = undefined;
    this.#isEditing = false;
    this.root.hidden = true;
  }

  #load(focus: boolean): void {
    const key = this.#key;
    if (key === undefined) return;
    // The panel may still show the previous key, so disable its buttons until the new one loads.
    if (focus) this.root.inert = true;
    this.#page.attempt(async () => {
      try {
        const answer = await call<ExpiringKeyAnswer>("key", { key });
        if (this.#key !== key || this.#isEditing) return;
        const { expiresInMs } = answer;
        this.#expiresAt = expiresInMs === undefined ? undefined : Date.now() + expiresInMs;
        this.#draw(key, answer);
      } finally {
        if (this.#key === key) this.root.inert = false;
      }
      if (focus) this.root.querySelector("h2")?.focus();
    });
  }

  #draw(key: string, answer: KeyAnswer): void {
    const { entry, lease } = answer;
    const title = element("h2", { tabindex: "-1" }, keyLabel(key));
    const close = button("Close", () => {
      this.close();
      this.#moved();
    });
    this.root.hidden = false;
    if (entry === null) {
      const gone = element("p", {}, "This key no longer exists.");
      update(this.root, title, gone, element("div", { class: "actions" }, close));
      return;
    }
    const facts: readonly (readonly [string, string])[] = [
      ["Size", bytes(entry.valueBytes)],
      ["Changed", `at revision ${count(entry.modRevision)}`],
      ["Created", `at revision ${count(entry.createRevision)}`],
      ["Written", entry.version === 1 ? "once" : `${count(entry.version)} times`],
    ];
    const at = this.#expiresAt;
    const expiry = at === undefined ? [] : [["Expires", time(at)] as const];
    const ends =
      lease === null ? "" : `${lease.id}, expires in ${duration(lease.remainingMs)} unless renewed`;
    const list = lease === null ? [...facts, ...expiry] : [...facts, ["Lease", ends] as const];
    update(
      this.root,
      title,
      element(
        "dl",
        {},
        ...list.flatMap(([name, text]) => [element("dt", {}, name), element("dd", {}, text)]),
      ),
      ...this.#valueOf(answer, entry),
      element("div", { class: "actions" }, ...this.#actionsOf(answer, entry), close),
    );
  }

  #valueOf(answer: KeyAnswer, entry: KeyEntry): Node[] {
    const value = Uint8Array.fromBase64(answer.value);
    const cut = entry.valueBytes - value.length;
    const texts = { text: asText(value, cut > 0), json: asJson(value), hex: asHex(value) };
    const best = bestForm(value, cut > 0);
    const form = this.#form !== undefined && texts[this.#form] !== undefined ? this.#form : best;
    const choose = FORMS.map(([name, label]) => {
      const choice = button(label, () => {
        this.#form = name;
        this.#draw(entry.key, answer);
      });
      choice.setAttribute("aria-pressed", String(name === form));
      choice.disabled = texts[name] === undefined;
      return choice;
    });
    const hasEscapes = form === "text" && texts.text !== decoded(value, cut > 0);
    return [
      element(
        "div",
        { class: "forms", role: "group", "aria-label": "Show the value as" },
        ...choose,
      ),
      element("pre", { class: "whole-value", tabindex: "0" }, texts[form] ?? ""),
      ...(hasEscapes ? [element("p", { class: "note" }, escapesNote)] : []),
      ...(cut > 0 ? [element("p", { class: "note" }, `${bytes(cut)} more are not shown.`)] : []),
    ];
  }

  #actionsOf(answer: KeyAnswer, entry: KeyEntry): HTMLElement[] {
    if (this.#page.session.level !== "full") return [];
    const { key, modRevision } = entry;
    const subject = keyLabel(key);
    const remove = async (): Promise<void> => {
      const text = "This takes effect immediately for all clients.";
      if (!(await confirmed({ title: "Delete this key?", text, subject, action: "Delete" })))
        return;
      await call("delete", { key, modRevision });
      this.#page.say("The key was deleted.");
      this.#written();
    };
    const text = decoded(Uint8Array.fromBase64(answer.value));
    const isWhole = Uint8Array.fromBase64(answer.value).length === entry.valueBytes;
    const edit = button("Edit…", () =>
      this.#edit(subject, "", text ?? "", () => ({ key, modRevision, keepLease: true })),
    );
    // Binary values would be corrupted by a text field.
    edit.disabled = text === undefined || !isWhole;
    return [edit, button("Delete…", () => this.#page.attempt(remove), "danger")];
  }

  #edit(title: string, above: Node | string, text: string, fields: () => object): void {
    this.#isEditing = true;
    this.root.hidden = false;
    this.root.inert = false;
    const area = element("textarea", { rows: "10", spellcheck: "false", "aria-label": "Value" });
    // Escapes also protect carriage returns, which a text area would drop.
    const hasEscapes = needsEscapes(text);
    area.value = hasEscapes ? escaped(text) : text;
    const save = async (): Promise<void> => {
      const given = fields() as { readonly key: string };
      const value = hasEscapes ? unescaped(area.value) : area.value;
      if (value === undefined) {
        this.#page.say(`The value has an invalid escape. ${escapesNote}`, "bad");
        return;
      }
      const subject = `${keyLabel(given.key)} = ${needsEscapes(value) ? escaped(value) : value}`;
      const question = {
        title: "Write this value?",
        text: "Clients will see it immediately.",
        subject,
      };
      if (!(await confirmed({ ...question, action: "Write" }))) return;
      await call("put", { ...given, value: textToBase64(value) });
      this.#page.say("The value was written.");
      this.open(given.key);
      this.#written();
    };
    const back = (): void => (this.#key === undefined ? this.close() : this.open(this.#key));
    const saving = button("Write…", () => this.#page.attempt(save), "primary");
    this.root.replaceChildren(
      element("h2", {}, title),
      above,
      area,
      hasEscapes ? element("p", { class: "note" }, escapesNote) : "",
      element("div", { class: "actions" }, saving, button("Cancel", back)),
    );
    area.focus();
  }
}
