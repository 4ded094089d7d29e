import type { Bytes, Consistency } from "@d-engine/client";
import { keyArgument } from "@d-engine/client/internal";
import { keyToString } from "@d-engine/codec";
import { LeaseReader } from "./shared-lease.js";
import type { CopyMessage, LocalReads } from "./thread-messages.js";

/** A read that the engine has to answer, or to refuse. */
export const ELSEWHERE = Symbol("elsewhere");

/** Keys of this length every store takes. */
const sureKeyBytes = 255;

/**
 * The applied keys of an engine in another thread, as of one revision, for reads that need no more.
 *
 * Invariant: while it is current it holds everything that this thread was told of before, so that
 * reads see the writes of their callers and never go back, whichever thread answers them.
 *
 * It is a copy and no map that both threads share, which would need the store's records in shared memory.
 */
export class LocalCopy {
  readonly #options: LocalReads;
  readonly #lease: LeaseReader;
  readonly #values = new Map<string, Uint8Array>();
  /** Of the copy, while that is current. */
  #revision: number | undefined;

  constructor(options: LocalReads) {
    this.#options = options;
    this.#lease = new LeaseReader(options.lease);
  }

  take({ isNew, keys, lengths, values, revision, applied }: CopyMessage): void {
    if (isNew) this.#values.clear();
    let from = 0;
    for (const [at, key] of keys.entries()) {
      const length = lengths[at] ?? -1;
      if (length < 0) {
        this.#values.delete(key);
        continue;
      }
      // An array of its own: a part would keep the whole message in memory.
      this.#values.set(key, values.slice(from, from + length));
      from += length;
    }
    this.#revision = revision === applied ? revision : undefined;
  }

  /** The engine has ended: nothing is read from it any more. */
  end(): void {
    this.#revision = undefined;
    this.#values.clear();
  }

  /**
   * The value of `key`, which belongs to the copy; `ELSEWHERE` when it cannot be answered here. Throws
   * `INVALID_REQUEST` for what is no key.
   */
  read(key: Bytes, asked: Consistency | undefined): Uint8Array | undefined | typeof ELSEWHERE {
    const revision = this.#revision;
    const { defaultConsistency, allowClientOverride } = this.#options;
    const level = asked ?? defaultConsistency;
    if (revision === undefined || (level !== "eventual" && level !== "lease")) return ELSEWHERE;
    if (level !== defaultConsistency && !allowClientOverride) return ELSEWHERE;
    const name = isOneByteKey(key) ? key : keyToString(keyArgument.of(key, "key"));
    const value = this.#values.get(name);
    if (value === undefined && (name.length === 0 || name.length > sureKeyBytes)) return ELSEWHERE;
    // Behind the read of the value (rule R1).
    return level === "eventual" || this.#lease.holds(revision) ? value : ELSEWHERE;
  }
}

/** Whether `key` is the very string that it is kept under: only ASCII has one byte a character. */
function isOneByteKey(key: Bytes): key is string {
  if (typeof key !== "string") return false;
  for (let at = 0; at < key.length; at++) if (key.charCodeAt(at) > 0x7f) return false;
  return true;
}
