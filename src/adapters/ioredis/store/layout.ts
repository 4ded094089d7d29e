/*
 * The keys of one database, below `PREFIX/DB/`:
 *
 *     k/NAME/$       EXPIRY:VALUE           the head of a string
 *     k/NAME/TYPE    EXPIRY:ID:SIZE:MARK    the head of a hash, list, set or sorted set
 *     m/ID/…         the members of that collection, in one or two records each
 *     g/DUE ID       the key of its head    the members are garbage if the head is gone at DUE
 *
 * A name has at most one head. Every change to a collection rewrites its head, so one comparison
 * protects all its members. Only heads expire. Each new collection gets a new id, so the members of an
 * earlier one cannot come back while they wait for the sweeper.
 *
 * A stored NAME starts with a 32-bit hash, which gives `SCAN` a numeric cursor that needs no state.
 */
import { createHash } from "node:crypto";
import type { KeySelection } from "../../../client/api/key-selection.ts";
import { type Binary, bufferOf, bytesOf } from "../binary.ts";

/** The letter that ends the key of each type's head. A string sorts before all collections. */
export const TYPE_LETTERS = { string: "$", hash: "h", list: "l", set: "s", zset: "z" } as const;
export type Type = keyof typeof TYPE_LETTERS;
export type CollectionType = Exclude<Type, "string">;

/** The keys from `from` up to `to`, exclusive. */
export interface Span {
  readonly from: Binary;
  readonly to: Binary;
}

/** A longer name is cut to this length and followed by its SHA-256. Its record holds all of it. */
const nameBytesMax = 1_024;
export const HASH_DIGITS = 8;
const lengthDigits = 3;
const dueDigits = 12;

export class Layout {
  readonly root: Binary;
  readonly heads: Binary;
  readonly garbage: Binary;

  constructor(prefix: Binary, db: number) {
    this.root = `${prefix}${db}/`;
    this.heads = `${this.root}k/`;
    this.garbage = `${this.root}g/`;
  }

  /** The start of all heads that `key` can have. */
  headsOf(key: Binary): Binary {
    return `${this.heads}${storedName(key)}/`;
  }

  membersOf(id: string): Binary {
    return `${this.root}m/${id}/`;
  }

  /** A `dueMs` of 0 marks members that are known to be garbage. */
  garbageKey(dueMs: number, id: string): Binary {
    return this.garbage + hex(dueMs, dueDigits) + id;
  }

  parseGarbageKey(key: Binary): { readonly dueMs: number; readonly id: string } {
    const rest = key.slice(this.garbage.length);
    return { dueMs: Number.parseInt(rest.slice(0, dueDigits), 16), id: rest.slice(dueDigits) };
  }
}

export function typeOfHead(headKey: Binary): Type {
  return (Object.keys(TYPE_LETTERS) as Type[]).find((type) =>
    headKey.endsWith(TYPE_LETTERS[type]),
  )!;
}

/** Returns the form of a key or member in the engine's keys. No such form starts with another. */
export function storedName(name: Binary): Binary {
  const short = shortened(name);
  const hash = hashOf(short);
  // Two halves are small integers, which convert much faster.
  return `${hex(hash >>> 16, 4)}${hex(hash & 0xffff, 4)}${hex(short.length, lengthDigits)}:${short}`;
}

/** Returns the shortened name in `stored`, which starts with a result of `storedName`. */
export function shortNameIn(stored: Binary): Binary {
  const start = HASH_DIGITS + lengthDigits + 1;
  return stored.slice(start, start + Number.parseInt(stored.slice(HASH_DIGITS, start - 1), 16));
}

export function isLong(name: Binary): boolean {
  return name.length > nameBytesMax;
}

export function shortened(name: Binary): Binary {
  if (!isLong(name)) return name;
  const digest = createHash("sha256").update(bufferOf(name)).digest("base64url");
  return name.slice(0, nameBytesMax) + digest;
}

/** Returns the value of a record that is stored under `name`. */
export function pack(name: Binary, payload: Binary): Binary {
  return isLong(name) ? `${name.length}:${name}${payload}` : payload;
}

/** Reverses `pack`. The given name may be shortened. */
export function unpack(name: Binary, value: Binary): [name: Binary, payload: Binary] {
  if (!isLong(name)) return [name, value];
  const start = value.indexOf(":") + 1;
  const end = start + Number(value.slice(0, start - 1));
  return [value.slice(start, end), value.slice(end)];
}

export function hex(value: number | bigint, digits: number): string {
  return value.toString(16).padStart(digits, "0");
}

/** Returns the span of a prefix whose last byte is ASCII. */
export function under(prefix: Binary): Span {
  const next = String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);
  return { from: prefix, to: prefix.slice(0, -1) + next };
}

export function selectionOf(keys: Span | Binary): KeySelection {
  if (typeof keys === "string") return bytesOf(keys);
  return { start: bytesOf(keys.from), end: bytesOf(keys.to) };
}

/** FNV-1a, with a last round that spreads similar names over the high bits. Part of the format. */
function hashOf(name: Binary): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < name.length; at++) hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193);
  return Math.imul(hash ^ (hash >>> 15), 0x9e3779b1) >>> 0;
}
