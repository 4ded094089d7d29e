/**
 * Finds the subscriptions that match a channel's name. A lookup costs one map access, and one more for
 * each distinct length of prefix.
 * @internal
 */
export class NameIndex<Item extends { readonly name: string; readonly isPrefix: boolean }> {
  size = 0;
  readonly #exact = new Map<string, Set<Item>>();
  readonly #prefixesByLength = new Map<number, Map<string, Set<Item>>>();

  /** `item` must not be in the index. */
  add(item: Item): void {
    const { name, isPrefix } = item;
    const names = isPrefix ? (this.#prefixesByLength.get(name.length) ?? new Map()) : this.#exact;
    if (isPrefix) this.#prefixesByLength.set(name.length, names);
    names.set(name, (names.get(name) ?? new Set()).add(item));
    this.size += 1;
  }

  delete(item: Item): void {
    const { name, isPrefix } = item;
    const names = isPrefix ? this.#prefixesByLength.get(name.length) : this.#exact;
    const items = names?.get(name);
    if (names === undefined || items === undefined || !items.delete(item)) return;
    this.size -= 1;
    if (items.size === 0) names.delete(name);
    if (isPrefix && names.size === 0) this.#prefixesByLength.delete(name.length);
  }

  /** Visits the exact matches first. `visit` may delete items. */
  forEachMatch(name: string, visit: (item: Item) => void): void {
    this.#exact.get(name)?.forEach(visit);
    if (this.#prefixesByLength.size === 0) return;
    for (const [length, names] of this.#prefixesByLength)
      if (length <= name.length) names.get(name.slice(0, length))?.forEach(visit);
  }
}
