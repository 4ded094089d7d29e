import type { Binary } from "../binary.ts";
import { ReplyError } from "../reply.ts";
import { Collection, type StoredCollection } from "./collection.ts";
import { type CollectionType, type Layout, typeOfHead, under, unpack } from "./layout.ts";
import type { Snapshot, StoredRow } from "./snapshot.ts";

/** The value of a Redis key. */
export interface Entry {
  readonly value: Binary | Collection;
  /** Unix time in milliseconds, or 0 if the key does not expire. */
  readonly expiresAtMs: number;
}

/** One Redis key in a transaction. */
export interface Slot {
  /** Its head in the snapshot. A key that is set without a read is assumed to hold no collection. */
  readonly head: StoredRow | "missing" | "unread";
  entry: Entry | undefined;
  isChanged: boolean;
}

/** The start of the year 10000. The engine is not asked to delete a key that expires later. */
const neverMs = Date.UTC(10_000, 0);

export function expires({ expiresAtMs }: Pick<Entry, "expiresAtMs">): boolean {
  return expiresAtMs > 0 && expiresAtMs < neverMs;
}

/** The Redis keys as the commands of one transaction see them. A key must be loaded before it is read. */
export class Keyspace {
  readonly layout: Layout;
  readonly snapshot: Snapshot;
  /** The date for all commands of the transaction. */
  readonly nowMs: number;
  readonly slots = new Map<Binary, Slot>();
  /** The collections that have members in the store, whether or not a key still holds them. */
  readonly stored: Collection[] = [];

  constructor(layout: Layout, snapshot: Snapshot, nowMs: number) {
    this.layout = layout;
    this.snapshot = snapshot;
    this.nowMs = nowMs;
  }

  async load(keys: ReadonlySet<Binary>): Promise<void> {
    await Promise.all([...keys].map((key) => this.slots.has(key) || this.#load(key)));
  }

  /** Returns a number that changes with each write to `key`, and is 0 if the key is missing. */
  versionOf(key: Binary): number {
    const { head } = this.slots.get(key)!;
    return typeof head === "string" ? 0 : head.modRevision;
  }

  /** A collection without members counts as missing. */
  find(key: Binary): Entry | undefined {
    const { entry } = this.slots.get(key)!;
    return typeof entry?.value === "object" && entry.value.size === 0 ? undefined : entry;
  }

  /** Replaces or deletes a key, which need not be loaded. */
  put(key: Binary, entry: Entry | undefined): void {
    this.slots.set(key, { head: this.slots.get(key)?.head ?? "unread", entry, isChanged: true });
  }

  /** Like `put`, with an expiry that the caller has chosen. A date that has passed deletes the key. */
  putUntil(key: Binary, value: Entry["value"], expiresAtMs: number): void {
    const hasPassed = expiresAtMs !== 0 && expiresAtMs <= this.nowMs;
    this.put(key, hasPassed ? undefined : { value, expiresAtMs });
  }

  /** Like `put`, but keeps the key's expiry. */
  update(key: Binary, value: Entry["value"]): void {
    this.put(key, { value, expiresAtMs: this.find(key)?.expiresAtMs ?? 0 });
  }

  /** @throws ReplyError `WRONGTYPE` */
  string(key: Binary): Binary | undefined {
    const value = this.find(key)?.value;
    return typeof value === "object" ? failType() : value;
  }

  /**
   * Returns the collection at `key`, or an empty one that the key holds once it has a member.
   *
   * @throws ReplyError `WRONGTYPE`
   */
  collection(key: Binary, type: CollectionType): Collection {
    const value = this.find(key)?.value;
    if (value !== undefined)
      return typeof value === "object" && value.type === type ? value : failType();
    const slot = this.slots.get(key)!;
    const created = this.create(type);
    slot.isChanged ||= typeof slot.entry?.value === "object" && slot.entry.value.isChanged;
    slot.entry = { value: created, expiresAtMs: 0 };
    return created;
  }

  create(type: CollectionType, stored?: StoredCollection): Collection {
    const collection = new Collection(type, this.layout, this.snapshot, stored);
    if (stored !== undefined) this.stored.push(collection);
    return collection;
  }

  async #load(key: Binary): Promise<void> {
    const slot: Slot = { head: "missing", entry: undefined, isChanged: false };
    this.slots.set(key, slot);
    const [head] = await this.snapshot.rows(under(this.layout.headsOf(key)));
    if (head === undefined) return;
    const [, payload] = unpack(key, head.value);
    const colon = payload.indexOf(":");
    const [expiresAtMs, rest] = [Number(payload.slice(0, colon)), payload.slice(colon + 1)];
    // A past revision shows keys that are overdue. The engine's clock decides (rule: wall-clock-expiry).
    const seemsOverdue = expiresAtMs !== 0 && expiresAtMs <= this.nowMs;
    if (seemsOverdue && !(await this.snapshot.isCurrent(head))) return;
    const value = this.#valueOf(head, rest, expiresAtMs);
    this.slots.set(key, { head, entry: { value, expiresAtMs }, isChanged: false });
  }

  #valueOf(head: StoredRow, text: Binary, expiresAtMs: number): Entry["value"] {
    const type = typeOfHead(head.key);
    if (type === "string") return text;
    const [id = "", size, mark] = text.split(":");
    const garbage = expires({ expiresAtMs })
      ? { key: this.layout.garbageKey(expiresAtMs, id), value: head.key }
      : undefined;
    const collection = this.create(type, { id, size: Number(size), garbage });
    collection.mark = Number(mark);
    return collection;
  }
}

function failType(): never {
  throw new ReplyError("WRONGTYPE Operation against a key holding the wrong kind of value");
}
