import type { Bytes, Consistency } from "@d-engine/client";
import { keyArgument } from "@d-engine/client/internal";
import { keyToString } from "@d-engine/codec";
import { LeaseReader } from "./shared-lease.js";
import { type CopyMessage, DELETED, type LocalReads, NOT_COPIED } from "./thread-messages.js";

/** Marks a read that the local copy cannot serve, so it must go to the engine. */
export const ELSEWHERE = Symbol("elsewhere");

/** Every store accepts keys up to this length, whatever its settings. */
const safeKeyBytes = 255;

/**
 * A thread-local copy of the engine's applied keys at one revision, for eventual and lease reads.
 *
 * Invariant: while the copy is up to date, it includes every write that this thread has observed.
 * Callers therefore read their own writes, and their reads are monotonic regardless of which thread
 * serves them.
 *
 * Sharing one map between the threads would require the store's records to be in shared memory.
 */
export class LocalCopy {
  readonly #options: LocalReads;
  readonly #lease: LeaseReader;
  readonly #values = new Map<string, Uint8Array | typeof ELSEWHERE>();
  /** The copy's revision, or `undefined` while it is not up to date. */
  #revision: number | undefined;

  constructor(options: LocalReads) {
    this.#options = options;
    this.#lease = new LeaseReader(options.lease);
  }

  take({ isNew, keys, lengths, values, revision, applied }: CopyMessage): void {
    if (isNew) this.#values.clear();
    let from = 0;
    for (const [at, key] of keys.entries()) {
      const length = lengths[at] ?? DELETED;
      if (length === DELETED) this.#values.delete(key);
      else if (length === NOT_COPIED) this.#values.set(key, ELSEWHERE);
      else {
        // Copy the value, because a subarray would keep the whole message in memory.
        this.#values.set(key, values.slice(from, from + length));
        from += length;
      }
    }
    this.#revision = revision === applied ? revision : undefined;
  }

  /** Clears the copy and stops serving reads. Called when the engine has stopped. */
  end(): void {
    this.#revision = undefined;
    this.#values.clear();
  }

  /**
   * Returns the value of `key` without copying it, or `ELSEWHERE` if the engine must serve the
   * read. Throws `INVALID_REQUEST` for an invalid key.
   */
  read(key: Bytes, asked: Consistency | undefined): Uint8Array | undefined | typeof ELSEWHERE {
    const revision = this.#revision;
    const { defaultConsistency, allowClientOverride } = this.#options;
    const level = asked ?? defaultConsistency;
    if (revision === undefined || (level !== "eventual" && level !== "lease")) return ELSEWHERE;
    if (level !== defaultConsistency && !allowClientOverride) return ELSEWHERE;
    const name = isOneByteKey(key) ? key : keyToString(keyArgument.of(key, "key"));
    const value = this.#values.get(name);
    if (value === undefined && (name.length === 0 || name.length > safeKeyBytes)) return ELSEWHERE;
    // Check the lease after reading the value (rule: monotonic-time).
    return level === "eventual" || this.#lease.holds(revision) ? value : ELSEWHERE;
  }
}

/** Whether `key` is an ASCII string, and so already in the one-byte form that the map uses. */
function isOneByteKey(key: Bytes): key is string {
  if (typeof key !== "string") return false;
  for (let at = 0; at < key.length; at++) if (key.charCodeAt(at) > 0x7f) return false;
  return true;
}
