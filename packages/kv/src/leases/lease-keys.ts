import { invariant } from "@d-engine/core";

/**
 * The keys of each lease, derived from the records. Most leases belong to a single put, so a lone
 * key is stored without a set, saving a few hundred bytes.
 */
export class LeaseKeys {
  readonly #keys = new Map<number, string | Set<string>>();

  count(id: number): number {
    const keys = this.#keys.get(id);
    if (keys === undefined) return 0;
    return typeof keys === "string" ? 1 : keys.size;
  }

  has(id: number, key: string): boolean {
    const keys = this.#keys.get(id);
    return typeof keys === "string" ? keys === key : keys?.has(key) === true;
  }

  /** Whether `holds` is true for every key, checked in no particular order. */
  every(id: number, holds: (key: string) => boolean): boolean {
    const keys = this.#keys.get(id);
    if (keys === undefined) return true;
    if (typeof keys === "string") return holds(keys);
    for (const key of keys) if (!holds(key)) return false;
    return true;
  }

  /** Returns the keys in byte order, because insertion order can differ between replicas. */
  sorted(id: number): string[] {
    const keys = this.#keys.get(id);
    if (keys === undefined) return [];
    return typeof keys === "string" ? [keys] : [...keys].sort();
  }

  /** Does nothing if the lease already has the key. */
  add(id: number, key: string): void {
    const keys = this.#keys.get(id);
    if (keys === undefined) this.#keys.set(id, key);
    else if (typeof keys !== "string") keys.add(key);
    else if (keys !== key) this.#keys.set(id, new Set([keys, key]));
  }

  delete(id: number, key: string): void {
    invariant(this.has(id, key), () => `detaching a key that lease ${id} does not have`);
    const keys = this.#keys.get(id);
    if (typeof keys !== "string" && keys!.size > 1) keys!.delete(key);
    else this.#keys.delete(id);
  }
}
