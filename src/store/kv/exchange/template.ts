/*
 * The templates of an exchange's steps (see `Exchange.Step` in `command.proto`). All strings have one
 * character per byte. JSON is parsed in that form too, which leaves UTF-8 sequences as they are.
 */

/** An index entry, and the other values that a template can name. */
export class Variables {
  readonly #key: string;
  readonly #value: string;
  readonly #position: number;
  readonly #given: Given;
  #fields: JsonObject | undefined;

  constructor(key: string, value: string, position: number, given: Given) {
    this.#key = key;
    this.#value = value;
    this.#position = position;
    this.#given = given;
  }

  /** Returns `undefined` if a variable is missing, or cannot be written as bytes. */
  expand(template: string): string | undefined {
    const { slots, tail } = parsedTemplates.get(template) ?? parseTemplate(template);
    let text = "";
    for (const slot of slots) {
      const value = this.#valueOf(slot);
      if (value === undefined) return undefined;
      const { before, format } = slot;
      const shown = format === "j" ? JSON.stringify(value) : `${value}`;
      if (beyondBytes.test(shown)) return undefined;
      text += before + (format === "u" ? shown.replace(reserved, escaped) : shown);
    }
    return text + tail;
  }

  #valueOf({ name, field }: Slot): string | number | undefined {
    if (name === "key") return this.#key;
    if (name === "value") return this.#value;
    if (name === "time") return this.#given.timeMs;
    if (name === "argument") return this.#given.arguments[this.#position];
    if (name === "position") return this.#position.toString(16).padStart(2, "0");
    this.#fields ??= parseObject(this.#value) ?? {};
    const value = fieldOf(this.#fields, field);
    return typeof value === "string" || typeof value === "number" ? value : undefined;
  }
}

/** A variable in a template, and the text before it. */
interface Slot {
  readonly before: string;
  readonly format: string | undefined;
  readonly name: string;
  /** The name without its dot, if it names a field of the entry. */
  readonly field: string;
}

interface Template {
  readonly slots: readonly Slot[];
  readonly tail: string;
}

/** Workers use the same templates for job after job. All are forgotten at the limit. */
const parsedTemplates = new Map<string, Template>();
const parsedTemplatesMax = 256;

function parseTemplate(text: string): Template {
  const parts = text.split(MARK);
  const slots: Slot[] = [];
  for (let at = 0; at + 2 < parts.length; at += 2) {
    const variable = parts[at + 1]!;
    slots.push({
      before: parts[at]!,
      format: variable[0],
      name: variable.slice(1),
      field: variable.slice(2),
    });
  }
  const template = { slots, tail: parts.at(-1)! };
  if (parsedTemplates.size === parsedTemplatesMax) parsedTemplates.clear();
  parsedTemplates.set(text, template);
  return template;
}

/** The values that come with the command. */
export interface Given {
  readonly timeMs: number;
  readonly arguments: readonly string[];
}

type JsonObject = Readonly<Record<string, unknown>>;

/** A stored JSON object, and its text. */
export interface ParsedValue {
  readonly text: string;
  readonly object: JsonObject;
}

const MARK = "\0";
const wellFormed = /^[^\0]*(?:\0[jtu](?:key|value|time|argument|position|\.\w+)\0[^\0]*){0,16}$/;
const beyondBytes = /[\u0100-\uffff]/;
/** The bytes that `encodeURIComponent` escapes. */
const reserved = /[^\w.!~*'()-]/g;
/** `JSON.stringify` recurses, and how deep it can go differs between machines. */
const bracketsMax = 256;

export function isTemplate(text: string): boolean {
  return text === "" || wellFormed.test(text);
}

/** Whether `text` is a JSON object with this field; `undefined` if it is no JSON object. */
export function hasField(text: string, field: string): boolean | undefined {
  const object = parseObject(text);
  return object && fieldOf(object, field) !== undefined;
}

/**
 * Returns a JSON object with the fields of `patch`, and with `counter` raised by one unless
 * that is empty. Returns `undefined` if it cannot. It changes the parsed object.
 */
export function merged(
  { text, object }: ParsedValue,
  patch: string,
  counter: string,
): string | undefined {
  if (countBrackets(text) + countBrackets(patch) > bracketsMax) return undefined;
  const fields = parseObject(patch);
  if (fields === undefined) return undefined;
  const count = fieldOf(object, counter) ?? 0;
  if (counter !== "" && typeof count !== "number") return undefined;
  // Assigning an inherited name, such as `__proto__`, might not create a field.
  if (counter in Object.prototype || Object.keys(fields).some((name) => name in Object.prototype))
    Object.setPrototypeOf(object, null);
  const whole: Record<string, unknown> = Object.assign(object, fields);
  if (counter !== "") whole[counter] = (count as number) + 1;
  const result = JSON.stringify(whole);
  return beyondBytes.test(result) ? undefined : result;
}

function countBrackets(text: string): number {
  let count = 0;
  for (let at = text.indexOf("{"); at >= 0; at = text.indexOf("{", at + 1)) count++;
  for (let at = text.indexOf("["); at >= 0; at = text.indexOf("[", at + 1)) count++;
  return count;
}

export function parseObject(text: string): JsonObject | undefined {
  try {
    return text.startsWith("{") ? (JSON.parse(text) as JsonObject) : undefined;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

function fieldOf(object: JsonObject, name: string): unknown {
  return Object.hasOwn(object, name) ? object[name] : undefined;
}

function escaped(byte: string): string {
  return `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;
}
