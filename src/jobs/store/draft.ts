import type { Clock } from "../../base/ports/clock.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import type { KeySelection } from "../../client/api/key-selection.ts";
import type { KeyRange, RangeOptions } from "../../client/api/kv/range.ts";
import { type TxnCondition, type TxnStep, txnParts } from "../../client/api/kv/txn-steps.ts";
import type { QueueConfig } from "./queue-config.ts";
import { type QueueKeys, spanOf } from "./queue-keys.ts";

/** What a change needs from its `QueueStore`. */
export interface QueueReader {
  readonly client: EngineClient;
  readonly name: string;
  readonly keys: QueueKeys;
  readonly clock: Clock;
  now(): number;
  read(keys: KeySelection, options?: RangeOptions): Promise<KeyRange>;
  values(keys: readonly string[], options?: RangeOptions): Promise<(Uint8Array | undefined)[]>;
  /** Returns another queue of the same client. */
  sibling(name: string): QueueReader;
}

/** The settings that a change is based on, and a recent revision to order new index keys by. */
export interface Basis {
  readonly config: QueueConfig;
  readonly revision: number;
  /** The mod revision of the settings, if they were read. */
  readonly configRevision?: number;
}

type Write =
  | { readonly kind: "put"; readonly key: string; readonly value: string; readonly ttlMs?: number }
  | { readonly kind: "delete"; readonly keys: string };

/** The conditions and writes of a transaction that is being built. A key's last write counts. */
export class Draft {
  readonly conditions: TxnCondition[];
  readonly writes = new Map<string, Write>();
  readonly #nested: TxnStep[] = [];
  readonly #cleared: string[] = [];
  #omitted: string | undefined;

  constructor(conditions: readonly TxnCondition[] = []) {
    this.conditions = [...conditions];
  }

  require(...conditions: readonly TxnCondition[]): void {
    this.conditions.push(...conditions);
  }

  put(key: string, value: string, ttlMs?: number): void {
    const step = { kind: "put", key, value } as const;
    this.writes.set(key, ttlMs === undefined ? step : { ...step, ttlMs });
  }

  delete(key: string): void {
    this.writes.set(key, { kind: "delete", keys: key });
  }

  /** In a branch of `choose`, cancels the earlier write of one key. */
  omit(key: string): void {
    this.#omitted = key;
  }

  /** Puts a value, or deletes the key if there is none. */
  set(key: string, value: string | undefined): void {
    if (value === undefined) this.delete(key);
    else this.put(key, value);
  }

  /** Deletes all keys with a prefix that ends in a slash, including those written so far. */
  clear(prefix: string): void {
    if (!this.#cleared.includes(prefix)) this.#cleared.push(prefix);
    for (const key of this.writes.keys()) if (key.startsWith(prefix)) this.writes.delete(key);
  }

  /** Whether it reads or deletes a range of keys. */
  get hasRanges(): boolean {
    return this.#cleared.length > 0 || this.conditions.some(({ key }) => typeof key !== "string");
  }

  isCleared(key: string): boolean {
    return this.#cleared.some((prefix) => key.startsWith(prefix));
  }

  /**
   * Lets the store apply the first of the branches whose conditions hold, if any does. A branch overrides
   * this draft's earlier write of the same key.
   */
  choose(branches: readonly Draft[]): void {
    const otherwise: Write[] = [];
    for (const branch of branches) {
      for (const key of [branch.#omitted, ...branch.writes.keys()]) {
        const earlier = key === undefined ? undefined : this.writes.get(key);
        if (key === undefined || earlier === undefined) continue;
        this.writes.delete(key);
        otherwise.push(earlier);
        for (const other of branches)
          if (other.#omitted !== key && !other.writes.has(key)) other.writes.set(key, earlier);
      }
    }
    let rest: TxnStep[] = otherwise;
    for (const { conditions, steps } of branches.toReversed())
      rest = [{ kind: "txn", ...txnParts(conditions, steps, rest) }];
    this.#nested.push(...rest);
  }

  get steps(): TxnStep[] {
    const clears = this.#cleared.flatMap((prefix) => this.#deletesOf(prefix));
    return [...clears, ...this.writes.values(), ...this.#nested];
  }

  /** A transaction may change a key only once, so the ranges leave out later writes. */
  #deletesOf(prefix: string): TxnStep[] {
    const gaps: Buffer[] = [];
    for (const key of this.writes.keys()) if (key.startsWith(prefix)) gaps.push(Buffer.from(key));
    gaps.sort(Buffer.compare);
    const starts = [Buffer.from(prefix), ...gaps.map((key) => Buffer.concat([key, Buffer.of(0)]))];
    return [...gaps, Buffer.from(spanOf(prefix).end)].flatMap((end, at): TxnStep[] => {
      return end.equals(starts[at]!) ? [] : [{ kind: "delete", keys: { start: starts[at]!, end } }];
    });
  }
}
