import { keyArgument } from "../../../client/api/argument-bytes.ts";
import type { Bytes, Consistency } from "../../../client/api/client-types.ts";
import { keyToString } from "../../../wire/codec/key-string.ts";
import { LeaseReader } from "./shared-lease.ts";
import { ABSENT, type CacheMessage, EVICTED, type LocalReads } from "./thread-messages.ts";

/** Marks a read that the cache cannot serve, so it must go to the engine. */
export const ELSEWHERE = Symbol("elsewhere");

/**
 * The keys that this thread has read recently, at one revision, for eventual and lease reads. The
 * engine's `CacheFeed` adds, updates and evicts the entries, and limits their size.
 *
 * Invariant: the cache reflects every write that this thread has observed. Callers therefore read
 * their own writes, and their reads are monotonic regardless of which thread serves them.
 */
export class ReadCache {
  readonly #options: LocalReads;
  readonly #lease: LeaseReader;
  /** `null` stands for a key that does not exist. */
  readonly #values = new Map<string, Uint8Array | null>();
  #revision = 0;

  constructor(options: LocalReads) {
    this.#options = options;
    this.#lease = new LeaseReader(options.lease);
  }

  take({ clears, keys, lengths, values, revision }: CacheMessage): void {
    if (clears) this.#values.clear();
    let from = 0;
    for (const [at, key] of keys.entries()) {
      const length = lengths[at] ?? EVICTED;
      if (length === EVICTED) this.#values.delete(key);
      else if (length === ABSENT) this.#values.set(key, null);
      else {
        // Copy the value, because a subarray would keep the whole message in memory.
        this.#values.set(key, values.slice(from, from + length));
        from += length;
      }
    }
    this.#revision = revision;
  }

  /** Clears the cache, so that it serves no more reads. Called when the engine has stopped. */
  end(): void {
    this.#values.clear();
  }

  /**
   * Returns the value of `key` without copying it, or `ELSEWHERE` if the engine must serve the
   * read. Throws `INVALID_REQUEST` for an invalid key.
   */
  read(key: Bytes, asked: Consistency | undefined): Uint8Array | undefined | typeof ELSEWHERE {
    const { defaultConsistency, allowClientOverride } = this.#options;
    const level = asked ?? defaultConsistency;
    if (level !== "eventual" && level !== "lease") return ELSEWHERE;
    if (level !== defaultConsistency && !allowClientOverride) return ELSEWHERE;
    const name = isOneByteKey(key) ? key : keyToString(keyArgument.of(key, "key"));
    const value = this.#values.get(name);
    if (value === undefined) return ELSEWHERE;
    // Check the lease after reading the value (rule: monotonic-time).
    if (level === "lease" && !this.#lease.holds(this.#revision)) return ELSEWHERE;
    return value ?? undefined;
  }
}

/** Whether `key` is an ASCII string, and so already in the one-byte form that the map uses. */
function isOneByteKey(key: Bytes): key is string {
  if (typeof key !== "string") return false;
  for (let at = 0; at < key.length; at++) if (key.charCodeAt(at) > 0x7f) return false;
  return true;
}
