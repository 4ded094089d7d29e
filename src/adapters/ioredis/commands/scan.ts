import type { Binary } from "../binary.ts";
import { globOf } from "../glob.ts";
import { fail, failSyntax } from "../reply.ts";
import { HASH_DIGITS, hex, type Span, under } from "../store/layout.ts";
import type { Row } from "../store/snapshot.ts";
import { integerOf } from "./numbers.ts";

export interface ScanOptions {
  readonly count: number;
  readonly pattern: Binary;
  readonly matches: (name: Binary) => boolean;
  readonly type: string | undefined;
  readonly hasValues: boolean;
}

const hashes = 16 ** HASH_DIGITS;
/** `COUNT` is a hint, and a step costs a call to the engine. */
const countMin = 100;

export function cursorOf(text: Binary): number {
  return /^\d{0,20}$/.test(text) ? Number(text) : fail("invalid cursor");
}

/** Parses what follows the cursor. `extra` is the option that only this command has. */
export function scanOptionsOf(args: readonly Binary[], extra?: "TYPE" | "NOVALUES"): ScanOptions {
  let [count, pattern, hasValues] = [countMin, "*", true];
  let type: string | undefined;
  for (let at = 0; at < args.length; at++) {
    const option = args[at]!.toUpperCase();
    if (option !== "COUNT" && option !== "MATCH" && option !== extra) failSyntax();
    const value = option === "NOVALUES" ? "" : (args[++at] ?? failSyntax());
    if (option === "COUNT") count = integerOf(value);
    else if (option === "MATCH") pattern = value;
    else if (option === "TYPE") type = value.toLowerCase();
    else hasValues = false;
    if (count < 1) failSyntax();
  }
  return { count: Math.max(count, countMin), pattern, matches: globOf(pattern), type, hasValues };
}

/**
 * Reads about `count` rows whose keys are `prefix` and a stored name. A cursor is the least hash that
 * has not been read, so a step never ends between two names with the same hash.
 */
export async function scanStep(
  read: (span: Span, limit: number) => Promise<Row[]>,
  prefix: Binary,
  cursor: number,
  count: number,
): Promise<[cursor: Binary, rows: Row[]]> {
  if (cursor >= hashes) return ["0", []];
  const hashOf = ({ key }: Row): string => key.slice(prefix.length, prefix.length + HASH_DIGITS);
  const from = prefix + hex(cursor, HASH_DIGITS);
  const rows = await read({ from, to: under(prefix).to }, count + 1);
  if (rows.length <= count) return ["0", rows];
  const lastHash = hashOf(rows[count]!);
  const before = rows.filter((row) => hashOf(row) !== lastHash);
  const next = Number.parseInt(lastHash, 16);
  if (before.length > 0) return [String(next), before];
  return [String(next + 1), await read(under(prefix + lastHash), Number.POSITIVE_INFINITY)];
}
