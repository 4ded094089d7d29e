import { textOf } from "../../base/text.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import type { TxnStep } from "../../client/api/kv/txn-steps.ts";
import type { Entries } from "../entries.ts";
import { isNested, isStorable } from "../entry-keys.ts";
import type { PrefixClaim } from "../prefix-claims.ts";

/** The prefixes that a Keyv without a namespace uses. All keys under them may be its own. */
const usedWhole = new WeakSet<PrefixClaim>();
/** Starts the key that records a `clear`. No text contains this byte in UTF-8. */
const clearedMark = 0xfe;

/**
 * The entries of Keyv 5 with `useKeyPrefix: false`, whose keys lack the namespace. They are stored
 * inside the namespace, but version 0.2.0 stored them directly under the store's prefix. Every write
 * removes that old key, so an old key that exists holds the latest value.
 */
export class UnprefixedEntries {
  readonly #client: EngineClient;
  readonly #claim: PrefixClaim;
  #hasOldKeys = false;

  constructor(client: EngineClient, claim: PrefixClaim) {
    this.#client = client;
    this.#claim = claim;
  }

  /** Leaves the old keys to a Keyv without a namespace, in all stores with this prefix. */
  giveUpOldKeys(): void {
    usedWhole.add(this.#claim);
  }

  async get(entries: Entries, name: string): Promise<string | undefined> {
    const oldKey = this.#oldKeyOf(name);
    if (oldKey !== undefined) {
      const [old, cleared] = await this.#client.getMulti([oldKey, clearedKey(entries)]);
      if (old !== undefined && cleared === undefined) return textOf(old);
    }
    return await entries.get(name);
  }

  async set(entries: Entries, name: string, text: string, endsMs: number): Promise<void> {
    await entries.set(name, text, endsMs, ...this.#deleteOld(name));
  }

  async delete(entries: Entries, name: string): Promise<boolean> {
    const located = entries.locate(name);
    const own: TxnStep = {
      kind: "delete",
      keys: located instanceof Promise ? await located : located,
    };
    const { results } = await this.#client
      .txn()
      .if({ key: clearedKey(entries), exists: false })
      .then(own, ...this.#deleteOld(name))
      .else(own)
      .commit();
    return results.some((result) => result.kind === "delete" && result.deleted > 0);
  }

  /** Hides the old keys permanently. They have no namespace, so they cannot be deleted. */
  async hideOld(entries: Entries): Promise<void> {
    if (this.#hasOldKeys) await this.#client.put(clearedKey(entries), "{}");
  }

  #deleteOld(name: string): TxnStep[] {
    const oldKey = this.#oldKeyOf(name);
    return oldKey === undefined ? [] : [{ kind: "delete", keys: oldKey }];
  }

  /** Returns the key that 0.2.0 used, unless it belongs to another Keyv or store. */
  #oldKeyOf(name: string): string | undefined {
    const { prefix, parts } = this.#claim;
    const key = prefix + name;
    if (usedWhole.has(this.#claim) || !isStorable(key)) return undefined;
    if (isNested(this.#claim, key) || parts.some((part) => key.startsWith(part))) return undefined;
    this.#hasOldKeys = true;
    return key;
  }
}

/** Replaces the colon after the namespace, so that `clear` leaves the key alone. */
function clearedKey({ prefix }: Entries): Uint8Array {
  return Buffer.concat([Buffer.from(prefix.slice(0, -1)), Uint8Array.of(clearedMark)]);
}
