import type { TxnCondition, TxnStep } from "../../../client/api/kv/txn-steps.ts";
import { type Binary, bytesOf } from "../binary.ts";
import type { Collection } from "./collection.ts";
import { type Entry, expires, type Keyspace, type Slot } from "./keyspace.ts";
import { pack, type Span, selectionOf, TYPE_LETTERS, under } from "./layout.ts";

/** A commit deletes this many members of dropped collections itself. The sweeper deletes the rest. */
const droppedMembersMax = 1_000;

/** The writes that store the changes of a keyspace, and the conditions under which they are valid. */
export class CommitPlan {
  readonly conditions: TxnCondition[] = [];
  readonly steps: TxnStep[] = [];
  /** The size of the keys and values in `steps`. */
  bytes = 0;
  /** When the first garbage that this commit announces is due. */
  garbageDueMs = Number.POSITIVE_INFINITY;
  readonly #keyspace: Keyspace;

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace;
    const kept = new Set<Entry["value"] | undefined>();
    for (const [key, slot] of keyspace.slots) {
      const entry = keyspace.find(key);
      const heads = keyspace.layout.headsOf(key);
      const held = slot.entry?.value;
      if (typeof held === "object") kept.add(entry?.value);
      if (slot.isChanged || (typeof held === "object" && held.isChanged))
        this.#write(key, heads, slot.head, entry);
      this.conditions.push(conditionOf(heads, slot.head));
    }
    this.#drop(keyspace.stored.filter((collection) => !kept.has(collection)));
  }

  #write(key: Binary, heads: Binary, old: Slot["head"], entry: Entry | undefined): void {
    const value = entry?.value;
    const headKey = heads + TYPE_LETTERS[typeof value === "object" ? value.type : "string"];
    if (old !== "missing") {
      const oldKey = old === "unread" ? heads + TYPE_LETTERS.string : old.key;
      if (entry === undefined || oldKey !== headKey) this.#delete(oldKey);
    }
    if (entry === undefined) return;
    const dueMs = expires(entry) ? entry.expiresAtMs : undefined;
    const text = typeof value === "object" ? `${value.id}:${value.size}:${value.mark}` : value;
    this.#put(headKey, pack(key, `${entry.expiresAtMs}:${text}`), dueMs);
    if (typeof value === "object") this.#writeMembers(value, headKey, dueMs);
  }

  #writeMembers(collection: Collection, headKey: Binary, dueMs: number | undefined): void {
    const { prefix, id } = collection;
    for (const [key, { value }] of collection.changes) {
      if (value === undefined) this.#delete(prefix + key);
      else this.#put(prefix + key, value);
    }
    const old = collection.stored?.garbage;
    const key = dueMs === undefined ? undefined : this.#keyspace.layout.garbageKey(dueMs, id);
    if (old !== undefined && old.key !== key) this.#delete(old.key);
    if (dueMs !== undefined && (old?.key !== key || old?.value !== headKey))
      this.#announce(dueMs, id, headKey);
  }

  #drop(collections: readonly Collection[]): void {
    let members = 0;
    for (const { stored, prefix, id } of collections) {
      if (stored!.garbage !== undefined) this.#delete(stored!.garbage.key);
      if (members + stored!.size > droppedMembersMax) {
        this.#announce(0, id, "");
        continue;
      }
      members += stored!.size;
      this.#delete(under(prefix));
    }
  }

  #announce(dueMs: number, id: string, headKey: Binary): void {
    this.#put(this.#keyspace.layout.garbageKey(dueMs, id), headKey);
    this.garbageDueMs = Math.min(this.garbageDueMs, dueMs);
  }

  #put(key: Binary, value: Binary, expiresAtMs?: number): void {
    const step = { kind: "put", key: bytesOf(key), value: bytesOf(value) } as const;
    this.steps.push(expiresAtMs ? { ...step, expiresAt: new Date(expiresAtMs) } : step);
    this.bytes += key.length + value.length;
  }

  #delete(keys: Span | Binary): void {
    this.steps.push({ kind: "delete", keys: selectionOf(keys) });
    this.bytes += typeof keys === "string" ? keys.length : 2 * keys.from.length;
  }
}

function conditionOf(heads: Binary, head: Slot["head"]): TxnCondition {
  if (typeof head === "object") return { key: bytesOf(head.key), modRevision: head.modRevision };
  const { to } = under(heads);
  const from = head === "missing" ? heads : heads + TYPE_LETTERS.hash;
  return { key: selectionOf({ from, to }), count: 0 };
}
