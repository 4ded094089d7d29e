import type { ExchangeStep } from "../../../wire/codec/exchange.ts";
import { copyUnits, keyToString } from "../../../wire/codec/key-string.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import type { KvStore } from "../kv-store.ts";
import { type IndexEntry, textOf } from "./candidates.ts";
import { type Given, merged, type ParsedValue, parseObject, Variables } from "./template.ts";

/** The longest key that a step may name. Like all limits here, it must be the same on every node. */
const stepKeyBytesMax = 4_096;
/** The largest value that a step parses or writes. */
const stepValueBytesMax = 64 * 1024;
/** The largest values that are returned for one entry. The caller reads larger ones itself. */
const readBytesMax = 2 * 1024 * 1024;

/** Holds the values that an exchange builds, until the store has copied them. */
export const scratch = new Slab();

/** The effects of the steps for one entry. Nothing is written until all steps have succeeded. */
interface Plan {
  readonly writes: { key: string; value: Uint8Array | undefined; ttlMs: number }[];
  readonly values: Uint8Array[];
  /** The size of `values`, which is infinite if one is missing. */
  readBytes: number;
  writtenBytes: number;
  /** The value that was parsed last, which the next step often needs too. */
  parsed: (ParsedValue & { readonly key: string }) | undefined;
}

/** Makes the changes of one exchange, and ensures that it changes no key twice. */
export class EntryMover {
  readonly store: KvStore;
  readonly prefix: string;
  /** The size of the values that steps have read, written or deleted. */
  bytes = 0;
  readonly #changed = new Set<string>();

  constructor(store: KvStore, prefix: string) {
    this.store = store;
    this.prefix = prefix;
  }

  get changes(): number {
    return this.#changed.size;
  }

  hasChanged(key: string): boolean {
    return this.#changed.has(key);
  }

  /** Puts a key that has not been changed yet, or deletes it if there is no value. */
  write(key: string, value: Uint8Array | undefined, ttlMs: number): void {
    const { store } = this;
    this.#changed.add(key);
    if (value !== undefined) {
      const lease = ttlMs === 0 ? 0 : store.leases.grantOwn(ttlMs).id;
      store.set(key, value, 0, value.length, lease);
    } else store.remove(key);
  }

  /**
   * Deletes an entry, runs the steps for it, and returns the values that they have read. It changes
   * nothing if it returns `more`, because a later exchange must do it, or `stuck`, because none can.
   */
  move(
    entry: IndexEntry,
    steps: readonly ExchangeStep[],
    position: number,
    given: Given,
  ): Uint8Array[] | "more" | "stuck" {
    const { key } = entry;
    if (this.#changed.has(key)) return "more";
    const text = textOf(entry);
    if (text === undefined) return "stuck";
    const variables = new Variables(key.slice(this.prefix.length), text, position, given);
    const plan: Plan = {
      writes: [{ key, value: undefined, ttlMs: 0 }],
      values: [],
      readBytes: 0,
      writtenBytes: 0,
      parsed: undefined,
    };
    for (const step of steps) {
      const name = variables.expand(step.key);
      if (name === undefined && step.isOptional) continue;
      if (name === undefined || this.prefix.length + name.length > stepKeyBytesMax) return "stuck";
      const target = this.prefix + name;
      if (this.#changed.has(target)) return "more";
      if (!this.#plan(plan, step, target, variables)) return "stuck";
    }
    const { store } = this;
    const valueBytesBefore = store.bytes - store.keyBytes;
    for (const write of plan.writes) this.write(write.key, write.value, write.ttlMs);
    // The values that were replaced need not be read to be counted. The entry's own does not count.
    const replacedBytes = valueBytesBefore + plan.writtenBytes - (store.bytes - store.keyBytes);
    this.bytes += plan.writtenBytes + replacedBytes - text.length;
    return plan.readBytes <= readBytesMax ? plan.values : [];
  }

  /** Adds a step to the plan, or returns `false` if it cannot be done. */
  #plan(plan: Plan, step: ExchangeStep, key: string, variables: Variables): boolean {
    const { action, field, ttlMs } = step;
    if (action === "read") {
      const value = this.store.records.value(key);
      if (value !== undefined) plan.values.push(value);
      this.bytes += value?.length ?? 0;
      plan.readBytes += value?.length ?? Number.POSITIVE_INFINITY;
      return true;
    }
    const stored =
      action === "merge" || action === "stopIfSet" ? this.#parsed(plan, key) : undefined;
    // A merge changes the object.
    plan.parsed = action === "stopIfSet" ? stored : undefined;
    if (action === "stopIfSet") {
      this.bytes += stored?.text.length ?? 0;
      return stored !== undefined && !Object.hasOwn(stored.object, field);
    }
    for (const write of plan.writes) if (write.key === key) return false;
    if (action === "delete") return plan.writes.push({ key, value: undefined, ttlMs: 0 }) > 0;
    let text = variables.expand(step.value);
    if (text !== undefined && action === "merge") text = stored && merged(stored, text, field);
    if (text === undefined || text.length > stepValueBytesMax) return false;
    const value = scratch.take(text.length);
    copyUnits(text, value.length, value, 0);
    plan.writtenBytes += value.length;
    plan.writes.push({ key, value, ttlMs });
    if (action === "merge") plan.values.push(value);
    return true;
  }

  /** Returns a key's value if it is a JSON object of a size that steps may parse. */
  #parsed(plan: Plan, key: string): Plan["parsed"] {
    if (plan.parsed?.key === key) return plan.parsed;
    const parts = this.store.records.parts(key);
    if (parts === undefined || parts.valueBytes > stepValueBytesMax) return undefined;
    const text =
      parts.large === undefined
        ? keyToString(parts.bytes, parts.from, parts.to)
        : keyToString(this.store.records.value(key)!);
    const object = parseObject(text);
    return object && { key, text, object };
  }
}
