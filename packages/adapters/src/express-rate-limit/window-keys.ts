import type { Bytes, EngineClient } from "@d-engine/client";
import { Entries } from "../entries.js";
import { claimPrefix } from "../prefix-claims.js";

/** The two keys that hold one client's window. */
export interface WindowKeys {
  readonly hits: Bytes;
  readonly end: Bytes;
}

/** The keys of one limiter. Other keys may share its prefix, such as those of "prefix/login/". */
export class WindowKeySpace {
  readonly #hits: Entries;
  readonly #ends: Entries;

  constructor(client: EngineClient, prefix: string) {
    this.#hits = new Entries(client, claimPrefix(client, `${prefix}hits/`, "rateLimitStore"));
    this.#ends = new Entries(client, claimPrefix(client, `${prefix}end/`, "rateLimitStore"));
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
