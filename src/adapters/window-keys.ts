import { textOf } from "../base/text.ts";
import type { Bytes } from "../client/api/client-types.ts";
import type { EngineClient } from "../client/api/engine-client.ts";
import type { TxnStep } from "../client/api/kv/txn-steps.ts";
import type { KeyRecord } from "../client/api/watch-types.ts";
import { Entries } from "./entries.ts";
import { claimPrefix } from "./prefix-claims.ts";
import { warn } from "./warn.ts";

/** The two keys that hold one client's window. */
export interface WindowKeys {
  readonly hits: Bytes;
  readonly end: Bytes;
}

/** The keys of one limiter. Other keys may share its prefix, such as those of "prefix/login/". */
export class WindowKeySpace {
  readonly #hits: Entries;
  readonly #ends: Entries;

  constructor(client: EngineClient, prefix: string, owner: string) {
    this.#hits = new Entries(client, claimPrefix(client, `${prefix}hits/`, owner));
    this.#ends = new Entries(client, claimPrefix(client, `${prefix}end/`, owner));
  }

  of(key: string): WindowKeys {
    return { hits: this.#hits.keyOf(key), end: this.#ends.keyOf(key) };
  }

  /** Need not be atomic: a window that has lost one of its keys counts as ended. */
  async clear(): Promise<void> {
    await this.#ends.clear();
    await this.#hits.clear();
  }
}

export function deletesOf({ hits, end }: WindowKeys): TxnStep[] {
  return [
    { kind: "delete", keys: hits },
    { kind: "delete", keys: end },
  ];
}

/** Treats an unreadable window as ended, because failing would lock its client out permanently. */
export function endsMsOf({ key, value }: Pick<KeyRecord, "key" | "value">): number {
  const endsMs = value.length === 0 ? Number.NaN : Number(textOf(value));
  if (!Number.isNaN(endsMs)) return endsMs;
  const what = `the rate limit key ${textOf(key)} does not hold a time, so its count starts over`;
  warn(`${what}; keep other writers away from the store's prefix`);
  return 0;
}
