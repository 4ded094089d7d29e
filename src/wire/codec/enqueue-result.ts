import { putVarint } from "./direct-fields.ts";
import type { CommandResult } from "./kv-command.ts";
import { varintSize } from "./wire-type.ts";

/*
 * Fast paths for the result of a successful `Enqueue`: a put and a count. Both return `undefined`
 * for any other result, and otherwise agree with the general encoder and decoder.
 */

/** The bytes up to the count. Zeros stand for the lengths of three messages that end together. */
const head = Uint8Array.of(0x0a, 0, 0x08, 1, 0x12, 2, 0x08, 1, 0x12, 0, 0x1a, 0, 0x10);
const revisionTag = 0x20;

/** Returns the result of an `Enqueue` that found `count` keys in its queue. */
export function enqueueResult(count: number, revision: number): CommandResult {
  const counted = { kind: "range", entries: [], count, more: false, revision } as const;
  return { kind: "txn", succeeded: true, results: [{ kind: "put" }, counted] };
}

export function encodeEnqueueResult(result: CommandResult): Uint8Array | undefined {
  if (result.kind !== "txn" || !result.succeeded || result.results.length !== 2) return undefined;
  const counted = result.results[1];
  if (result.results[0]?.kind !== "put" || counted?.kind !== "range") return undefined;
  const { count, revision } = counted;
  if (counted.entries.length > 0 || counted.more || count < 1 || revision < 1) return undefined;
  if (!Number.isSafeInteger(count) || !Number.isSafeInteger(revision)) return undefined;
  const bytes = new Uint8Array(head.length + varintSize(count) + 1 + varintSize(revision));
  for (let at = 0; at < head.length; at++) bytes[at] = head[at] || bytes.length - at - 1;
  const countEnd = putVarint(bytes, head.length, count);
  bytes[countEnd] = revisionTag;
  putVarint(bytes, countEnd + 1, revision);
  return bytes;
}

export function decodeEnqueueResult(bytes: Uint8Array): CommandResult | undefined {
  for (let at = 0; at < head.length; at++) {
    if (bytes[at] !== (head[at] || bytes.length - at - 1)) return undefined;
  }
  let countEnd = head.length + 1;
  while ((bytes[countEnd - 1] ?? 0) >= 0x80) countEnd++;
  if (bytes[countEnd] !== revisionTag) return undefined;
  const count = varintBetween(bytes, head.length, countEnd);
  const revision = varintBetween(bytes, countEnd + 1, bytes.length);
  return count > 0 && revision > 0 ? enqueueResult(count, revision) : undefined;
}

/** Returns 0 unless the bytes are exactly one varint that is a safe integer. */
function varintBetween(bytes: Uint8Array, from: number, to: number): number {
  if (to - from > 8) return 0;
  let value = 0;
  for (let at = to - 1; at >= from; at--) {
    const byte = bytes[at]!;
    if (byte < 0x80 !== (at === to - 1)) return 0;
    value = value * 0x80 + (byte & 0x7f);
  }
  return Number.isSafeInteger(value) ? value : 0;
}
