import type { Bytes } from "../../client/api/client-types.ts";
import { type KeySelection, spanOf } from "../../client/api/key-selection.ts";
import { toBytes } from "../../client/api/to-bytes.ts";

/** The keys from `from` up to `to`, exclusive. Keys are strings with one character per byte. */
export interface Span {
  readonly from: string;
  readonly to: string;
}

/** Sorts after every key. */
const unbounded = "\u0100";

export function nameOf(key: Bytes): string {
  const bytes = toBytes(key, "key");
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
}

export function bytesOf(name: string): Uint8Array {
  return new Uint8Array(Buffer.from(name, "latin1"));
}

/** Returns the first key after `name`. */
export function after(name: string): string {
  return `${name}\u0000`;
}

export function spanOfSelection(selection: KeySelection): Span {
  const { key, rangeEnd } = spanOf(selection);
  const from = nameOf(key);
  if (rangeEnd === undefined) return { from, to: after(from) };
  return { from, to: rangeEnd.length === 0 ? unbounded : nameOf(rangeEnd) };
}

export function selectionOf({ from, to }: Span): KeySelection {
  return { start: bytesOf(from), end: to === unbounded ? undefined : bytesOf(to) };
}

export function contains({ from, to }: Span, name: string): boolean {
  return name >= from && name < to;
}

/** Returns what is left of `span` once a read in the given direction has got to `name`. */
export function beyond({ from, to }: Span, name: string, isDescending: boolean): Span {
  return isDescending ? { from, to: name } : { from: after(name), to };
}
