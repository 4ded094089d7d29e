import { randomUUID } from "node:crypto";
import type { Binary } from "../binary.ts";
import type { CollectionType, Layout, Span } from "./layout.ts";
import type { Row, Shape, Snapshot } from "./snapshot.ts";

/** What the store holds of a collection, besides its members. */
export interface StoredCollection {
  readonly id: string;
  readonly size: number;
  /** Its entry in the garbage index, if it has one. */
  readonly garbage: Row | undefined;
}

interface Change {
  /** `undefined` deletes the record. */
  readonly value: Binary | undefined;
  readonly wasStored: boolean;
}

/**
 * The records of a hash, list, set or sorted set: those in a snapshot, and the changes of one
 * transaction. Keys are relative to the collection.
 */
export class Collection {
  readonly type: CollectionType;
  /** The number of members. Commands keep it current. */
  size = 0;
  /** The position of a list's first item, or the number that a hash gives to its next field. */
  mark = 0;
  readonly stored: StoredCollection | undefined;
  readonly changes = new Map<Binary, Change>();
  isChanged = false;
  readonly #layout: Layout;
  readonly #snapshot: Snapshot;
  readonly #reads = new Map<Binary, Promise<Binary | undefined>>();
  #id: string | undefined;

  constructor(type: CollectionType, layout: Layout, snapshot: Snapshot, stored?: StoredCollection) {
    this.type = type;
    this.#layout = layout;
    this.#snapshot = snapshot;
    this.stored = stored;
    this.size = stored?.size ?? 0;
  }

  get id(): string {
    this.#id ??= this.stored?.id ?? newId();
    return this.#id;
  }

  /** The start of the keys of its records in the store. */
  get prefix(): Binary {
    return this.#layout.membersOf(this.id);
  }

  async get(key: Binary): Promise<Binary | undefined> {
    const change = this.changes.get(key);
    if (change !== undefined || this.stored === undefined) return change?.value;
    const read =
      this.#reads.get(key) ?? this.#snapshot.rows(this.prefix + key).then(([row]) => row?.value);
    this.#reads.set(key, read);
    return await read;
  }

  /** Sets a record. `exists` says whether `get` would now find it. */
  put(key: Binary, value: Binary, exists: boolean): void {
    this.changes.set(key, { value, wasStored: this.changes.get(key)?.wasStored ?? exists });
    this.isChanged = true;
  }

  /** Deletes a record that exists. */
  delete(key: Binary): void {
    if (this.changes.get(key)?.wasStored === false) this.changes.delete(key);
    else this.changes.set(key, { value: undefined, wasStored: true });
    this.isChanged = true;
  }

  async rows(span: Span, shape: Shape = {}): Promise<Row[]> {
    const { limit = Number.POSITIVE_INFINITY, isDescending } = shape;
    const changes = this.#changesIn(span);
    const replaced = changes.filter(([, { wasStored }]) => wasStored).length;
    const stored = this.stored
      ? await this.#snapshot.rows(this.#inStore(span), { ...shape, limit: limit + replaced })
      : [];
    const start = stored.length > 0 ? this.prefix.length : 0;
    const rows = stored.map(({ key, value }) => ({ key: key.slice(start), value }));
    if (changes.length === 0) return rows;
    const merged = rows.filter(({ key }) => !this.changes.has(key));
    for (const [key, { value }] of changes) if (value !== undefined) merged.push({ key, value });
    const sign = isDescending ? -1 : 1;
    return merged.sort((a, b) => (a.key < b.key ? -sign : sign)).slice(0, limit);
  }

  async count(span: Span): Promise<number> {
    let count = this.stored ? await this.#snapshot.count(this.#inStore(span)) : 0;
    for (const [, { value, wasStored }] of this.#changesIn(span))
      count += Number(value !== undefined) - Number(wasStored);
    return count;
  }

  #changesIn({ from, to }: Span): [Binary, Change][] {
    return [...this.changes].filter(([key]) => key >= from && key < to);
  }

  #inStore({ from, to }: Span): Span {
    return { from: this.prefix + from, to: this.prefix + to };
  }
}

export function newId(): string {
  return Buffer.from(randomUUID().replaceAll("-", ""), "hex").toString("base64url");
}
