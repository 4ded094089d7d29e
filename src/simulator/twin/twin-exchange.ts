import type {
  ExchangeCommand,
  ExchangeCondition,
  ExchangeResult,
  ExchangeStep,
  ExchangeStop,
  ExchangeTake,
  ExchangeTrim,
  TakenEntry,
} from "../../wire/codec/exchange.ts";
import { toBytes, toName } from "../workload/call.ts";
import type { TwinRecord } from "./twin-record.ts";

export interface TwinKeys {
  readonly records: ReadonlyMap<string, TwinRecord>;
  readonly revision: number;
  /** Puts a key, or deletes it if there is no value. */
  write(key: string, value: string | undefined, ttlMs: number): void;
}

type Json = Record<string, unknown>;
type Moved = string[] | "more" | "stuck";

const kib = 1_024;

/** The reference model of an exchange, written from `command.proto`. */
export class TwinExchange {
  readonly #keys: TwinKeys;
  readonly #prefix: string;
  readonly #changed = new Set<string>();
  #bytes = 0;

  constructor(keys: TwinKeys, prefix: string) {
    this.#keys = keys;
    this.#prefix = prefix;
  }

  /** Returns `undefined` if a condition of the whole exchange fails. */
  run({ conditions, changes, trims, take }: ExchangeCommand): ExchangeResult | undefined {
    if (!this.#hold(conditions)) return undefined;
    const applied = changes.map((change) => {
      const digits = this.#keys.revision.toString(36);
      const order = "abcdefghijk"[digits.length - 1] + digits;
      const filled = (text: string) => (change.hasRevision ? text.replace("\0", order) : text);
      const keys = change.writes.map(({ key }) => filled(key));
      const isRepeated = (key: string, at: number) =>
        this.#changed.has(key) || keys.indexOf(key) < at;
      if (!this.#hold(change.conditions) || keys.some(isRepeated)) return false;
      for (const [at, { value, ttlMs }] of change.writes.entries())
        this.#write(keys[at]!, value && filled(toName(value)), ttlMs);
      return true;
    });
    const isTrimBehind = trims.map((trim) => this.#trim(trim)).includes(false);
    const taken: TakenEntry[] = [];
    const stop = take === undefined ? "empty" : this.#take(take, taken);
    const peeked = (take?.peek && this.#under(take.peek)[0]) || "";
    const timeMs = take?.timeMs ?? 0;
    return { kind: "exchange", applied, isTrimBehind, taken, stop, peeked, timeMs };
  }

  #trim({ index, keep, before, steps }: ExchangeTrim): boolean {
    const due = this.#under(index).filter((key, at, all) => at < all.length - keep || key < before);
    this.#bytes = 0;
    return due.every((key, at) => {
      if (at >= 128 || this.#bytes >= 512 * kib) return false;
      return typeof this.#move(key, steps, at, { timeMs: 0, arguments: [] }) !== "string";
    });
  }

  #take(take: ExchangeTake, taken: TakenEntry[]): ExchangeStop {
    if (!this.#hold(take.conditions)) return "unmet";
    const rooms = take.limits.map((limit) => limit.number - this.#count(limit));
    const room = Math.min(...rooms);
    const entries: [key: string, value: string][] = [];
    let [scarce, passed] = [0, 0];
    for (const key of this.#inLine(take)) {
      if (entries.length >= room || passed === 256) break;
      const value = this.#get(key)!;
      const isScarce = value.length <= 4 * kib && fieldOf(value, take.scarceField) !== undefined;
      if (take.scarceField !== "" && isScarce && ++scarce > take.scarceMax) passed += 1;
      else entries.push([key, value]);
    }
    this.#bytes = 0;
    for (const [key, value] of entries) {
      if (taken.length === take.count || this.#bytes >= 512 * kib) return "more";
      const values = this.#move(key, take.steps, taken.length, take);
      if (typeof values === "string") return values;
      taken.push({ key, value: toBytes(value), values: values.map(toBytes) });
    }
    return "empty";
  }

  #inLine({ index, secondIndex }: ExchangeTake): string[] {
    const indexes = secondIndex === "" ? [index] : [index, secondIndex];
    return indexes
      .flatMap((one) => this.#under(one).map((key) => ({ key, rest: key.slice(one.length) })))
      .sort((a, b) => Number(a.rest > b.rest) - Number(a.rest < b.rest))
      .map(({ key }) => key);
  }

  #move(
    key: string,
    steps: readonly ExchangeStep[],
    at: number,
    given: Pick<ExchangeTake, "timeMs" | "arguments">,
  ): Moved {
    if (this.#changed.has(key)) return "more";
    const value = this.#get(key)!;
    if (value.length > 4 * kib) return "stuck";
    const position = (256 + at).toString(16).slice(1);
    const names: Json = { key, value, position, time: given.timeMs, argument: given.arguments[at] };
    const lookUp = (name: string) =>
      name[0] === "." ? fieldOf(value, name.slice(1)) : names[name];
    const writes = new Map<string, [string | undefined, number]>([[key, [undefined, 0]]]);
    const values: (string | undefined)[] = [];
    for (const { action, field, ttlMs, isOptional, ...step } of steps) {
      const target = expand(step.key, lookUp);
      if (target === undefined && isOptional) continue;
      if (target === undefined || (this.#prefix + target).length > 4 * kib) return "stuck";
      if (this.#changed.has(target)) return "more";
      const stored = this.#get(target);
      this.#bytes += stored?.length ?? 0;
      if (action === "read") values.push(stored);
      else if (action === "stopIfSet") {
        if (objectOf(stored) === undefined || fieldOf(stored, field) !== undefined) return "stuck";
      } else if (writes.has(target)) return "stuck";
      else if (action === "delete") writes.set(target, [undefined, 0]);
      else {
        const expanded = expand(step.value, lookUp);
        const text = action === "put" ? expanded : merge(stored, expanded, field);
        if (text === undefined || text.length > 64 * kib) return "stuck";
        this.#bytes += text.length;
        writes.set(target, [text, ttlMs]);
        if (action === "merge") values.push(text);
      }
    }
    for (const [target, [text, ttlMs]] of writes) this.#write(target, text, ttlMs);
    const isWhole = !values.includes(undefined) && values.join("").length <= 2 * kib * kib;
    return isWhole ? (values as string[]) : [];
  }

  #hold(conditions: readonly ExchangeCondition[]): boolean {
    return conditions.every((condition) => {
      if (condition.rangeEnd !== "") return this.#count(condition) <= condition.number;
      const record = this.#keys.records.get(this.#prefix + condition.key);
      return (record?.modRevision ?? 0) === condition.number;
    });
  }

  #count({ key, rangeEnd }: ExchangeCondition): number {
    return this.#under("").filter((one) => one >= key && one < rangeEnd).length;
  }

  /** Returns the keys with a prefix, in order. Like all keys here, they lack the exchange's prefix. */
  #under(index: string): string[] {
    const keys = [...this.#keys.records.keys()].filter((key) =>
      key.startsWith(this.#prefix + index),
    );
    return keys.sort().map((key) => key.slice(this.#prefix.length));
  }

  #get(key: string): string | undefined {
    return this.#keys.records.get(this.#prefix + key)?.value;
  }

  #write(key: string, value: string | undefined, ttlMs: number): void {
    this.#changed.add(key);
    this.#keys.write(this.#prefix + key, value, ttlMs);
  }
}

function expand(template: string, lookUp: (name: string) => unknown): string | undefined {
  const parts = template.split("\0").map((part, at) => {
    if (at % 2 === 0) return part;
    const value = lookUp(part.slice(1));
    if (typeof value !== "string" && typeof value !== "number") return undefined;
    const text = asBytes(part[0] === "j" ? JSON.stringify(value) : String(value));
    if (part[0] !== "u" || text === undefined) return text;
    const percent = (byte: string) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`;
    return [...text]
      .map((byte) => (byte < "\x80" ? encodeURIComponent(byte) : percent(byte)))
      .join("");
  });
  return parts.includes(undefined) ? undefined : parts.join("");
}

function merge(stored: string | undefined, patch: string | undefined, counter: string) {
  const [object, fields] = [objectOf(stored), patch?.[0] === "{" ? parsed(patch) : undefined];
  if (object === undefined || fields === undefined) return undefined;
  if ([...`${stored}${patch}`].filter((one) => "[{".includes(one)).length > 256) return undefined;
  if (counter === "") return asBytes(JSON.stringify({ ...object, ...fields }));
  const count = fieldOf(stored, counter) ?? 0;
  if (typeof count !== "number") return undefined;
  return asBytes(JSON.stringify({ ...object, ...fields, [counter]: count + 1 }));
}

function asBytes(text: string): string | undefined {
  return [...text].some((one) => one > "\xff") ? undefined : text;
}

function fieldOf(text: string | undefined, name: string): unknown {
  return Object.entries(objectOf(text) ?? {}).find(([field]) => field === name)?.[1];
}

function objectOf(text: string | undefined): Json | undefined {
  return text?.[0] === "{" && text.length <= 64 * kib ? parsed(text) : undefined;
}

function parsed(text: string): Json | undefined {
  try {
    return JSON.parse(text) as Json;
  } catch {
    return undefined;
  }
}
