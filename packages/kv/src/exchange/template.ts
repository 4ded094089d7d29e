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
    let text = "";
    let from = 0;
    for (let open = template.indexOf(MARK); open >= 0; open = template.indexOf(MARK, from)) {
      const close = template.indexOf(MARK, open + 1);
      const value = this.#valueOf(template.slice(open + 2, close));
      if (value === undefined) return undefined;
      const format = template[open + 1];
      const shown = format === "j" ? JSON.stringify(value) : `${value}`;
      if (beyondBytes.test(shown)) return undefined;
      text +=
        template.slice(from, open) + (format === "u" ? shown.replace(reserved, escaped) : shown);
      from = close + 1;
    }
    return text + template.slice(from);
  }

  #valueOf(name: string): string | number | undefined {
    if (name === "key") return this.#key;
    if (name === "value") return this.#value;
    if (name === "time") return this.#given.timeMs;
    if (name === "argument") return this.#given.arguments[this.#position];
    if (name === "position") return this.#position.toString(16).padStart(2, "0");
    this.#fields ??= parseObject(this.#value) ?? {};
    const field = fieldOf(this.#fields, name.slice(1));
    return typeof field === "string" || typeof field === "number" ? field : undefined;
  }
}

/** The values that come with the command. */
export interface Given {
  readonly timeMs: number;
  readonly arguments: readonly string[];
}

type JsonObject = Readonly<Record<string, unknown>>;

const MARK = "\0";
const wellFormed = /^[^\0]*(?:\0[jtu](?:key|value|time|argument|position|\.\w+)\0[^\0]*){0,16}$/;
const beyondBytes = /[\u0100-\uffff]/;
/** The bytes that `encodeURIComponent` escapes. */
const reserved = /[^\w.!~*'()-]/g;
/** `JSON.stringify` recurses, and how deep it can go differs between machines. */
const bracketsMax = 256;

export function isTemplate(text: string): boolean {
  return wellFormed.test(text);
}

/** Whether `text` is a JSON object with this field; `undefined` if it is no JSON object. */
export function hasField(text: string, field: string): boolean | undefined {
  const object = parseObject(text);
  return object && fieldOf(object, field) !== undefined;
}

/**
 * Returns the JSON object `text` with the fields of `patch`, and with `counter` raised by one unless
 * that is empty. Returns `undefined` if it cannot.
 */
export function merged(text: string, patch: string, counter: string): string | undefined {
  if (((text + patch).match(/[[{]/g)?.length ?? 0) > bracketsMax) return undefined;
  const [object, fields] = [parseObject(text), parseObject(patch)];
  if (object === undefined || fields === undefined) return undefined;
  const count = fieldOf(object, counter) ?? 0;
  if (counter !== "" && typeof count !== "number") return undefined;
  const raised = counter === "" ? undefined : { [counter]: (count as number) + 1 };
  const result = JSON.stringify({ ...object, ...fields, ...raised });
  return beyondBytes.test(result) ? undefined : result;
}

function parseObject(text: string): JsonObject | undefined {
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
