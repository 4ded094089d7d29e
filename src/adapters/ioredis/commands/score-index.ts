/*
 * A member of a sorted set has two records. The payload of the one by name is its score. The other is
 * sorted by score and then by name.
 */
import type { Binary } from "../binary.ts";
import type { Collection } from "../store/collection.ts";
import { hex, pack, type Span, shortened, under, unpack } from "../store/layout.ts";
import { deleteMember, putMember } from "./members.ts";
import { floatOf, floatText } from "./numbers.ts";

export type Scored = readonly [name: Binary, score: number];

const byScore = "s";
const scoreDigits = 16;
const signBit = 1n << 63n;
const bits = new DataView(new ArrayBuffer(8));

export const ALL_SCORES = under(byScore);

export function rankKey([name, score]: Scored): Binary {
  return byScore + hex(ordinalOf(score), scoreDigits) + shortened(name);
}

/** Adds a member, or changes its score from `old`. */
export function putScored(zset: Collection, member: Scored, old: number | undefined): void {
  const [name, score] = member;
  if (old !== undefined) zset.delete(rankKey([name, old]));
  putMember(zset, [name, floatText(score)], old !== undefined);
  zset.put(rankKey(member), pack(name, floatText(score)), false);
}

export function deleteScored(zset: Collection, member: Scored): void {
  zset.delete(rankKey(member));
  deleteMember(zset, member[0]);
}

/** Parses two bounds, each of which is exclusive if it starts with a parenthesis. */
export function scoreSpanOf(min: Binary, max: Binary): Span {
  const boundOf = (text: Binary, isMax: boolean): Binary => {
    const isExclusive = text[0] === "(";
    const score = floatOf(text.slice(Number(isExclusive)) || "0", "min or max is not a float");
    return byScore + hex(ordinalOf(score) + BigInt(isExclusive !== isMax), scoreDigits);
  };
  return { from: boundOf(min, false), to: boundOf(max, true) };
}

/** Reads up to `count` members of `span`, after skipping `offset` of them. */
export async function readScored(
  zset: Collection,
  span: Span,
  { offset = 0, count = Number.POSITIVE_INFINITY, isDescending = false } = {},
): Promise<Scored[]> {
  const rows = count === 0 ? [] : await zset.rows(span, { limit: offset + count, isDescending });
  return rows.slice(offset).map(({ key, value }) => {
    const [name, score] = unpack(key.slice(byScore.length + scoreDigits), value);
    return [name, floatOf(score)];
  });
}

/** Reads the members with ranks from `from` up to `to`, exclusive. It starts at the nearer end. */
export async function readRanks(
  zset: Collection,
  [from, to]: readonly [number, number],
  isDescending = false,
): Promise<Scored[]> {
  const [count, after] = [to - from, zset.size - to];
  if (from <= after)
    return await readScored(zset, ALL_SCORES, { offset: from, count, isDescending });
  const shape = { offset: after, count, isDescending: !isDescending };
  return (await readScored(zset, ALL_SCORES, shape)).reverse();
}

/** Maps scores to integers in the same order. Both zeros map to the same one. */
function ordinalOf(score: number): bigint {
  bits.setFloat64(0, Math.abs(score));
  return score < 0 ? signBit - bits.getBigUint64(0) : signBit + bits.getBigUint64(0);
}
