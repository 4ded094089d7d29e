import { parseHostPort } from "../../../wire/rpc/endpoints.ts";

/** Maximum initial members. This is generous, since each member connects to all the others. */
export const INITIAL_MEMBERS_MAX = 99;

/** Whether the value lists the initial members as a range in braces, such as `node-{1..3}:9081`. */
export function isClusterPattern(cluster: unknown): boolean {
  return typeof cluster === "string" && /[{}]/.test(cluster);
}

/**
 * Expands a pattern such as `node-{1..3}:9081`, using the number in each address as the member id.
 * `{0..2}` yields ids 1 to 3, because StatefulSet pods count from 0 and ids from 1. The result must
 * depend only on the pattern text, since every member derives the cluster id from it.
 *
 * @throws Error if the pattern is invalid
 */
export function expandClusterPattern(pattern: string): Readonly<Record<number, string>> {
  const { firstId, count, addressOf } = parse(pattern);
  const ids = Array.from({ length: count }, (_, at) => firstId + at);
  return Object.fromEntries(ids.map((id) => [id, addressOf(id)]));
}

/** Extends a pattern beyond its range to get the address of a node that is added later. */
export function addressInPattern(pattern: string, id: number): string {
  return parse(pattern).addressOf(id);
}

/**
 * Finds members beyond the pattern's range whose number appears in one of a machine's host names or
 * addresses. With `node-{1..3}.db2:9081`, the host `node-4` yields member 4 at `node-4.db2:9081`.
 */
export function membersBeyondPattern(
  pattern: string,
  names: string,
): Readonly<Record<number, string>> {
  const { first, firstId, count, addressOf } = parse(pattern);
  const members: Record<number, string> = {};
  for (const digits of names.match(/(?<!\d)\d{1,9}(?!\d)/g) ?? []) {
    const id = Number(digits) - first + firstId;
    if (id < firstId + count) continue;
    try {
      members[id] = addressOf(id);
    } catch {
      // The number is too large for a port or an IP address, so it cannot name a member.
    }
  }
  return members;
}

interface ParsedPattern {
  readonly first: number;
  readonly firstId: number;
  readonly count: number;
  readonly addressOf: (id: number) => string;
}

function parse(pattern: string): ParsedPattern {
  const parts = /^([^{}]*)\{([^{}]*)\}([^{}]*)$/.exec(pattern.trim());
  if (parts === null) {
    throw new Error(
      `"${pattern}" must contain exactly one range in braces, such as node-{1..3}:9081`,
    );
  }
  const [, before = "", range = "", after = ""] = parts;
  if (/[,=]/.test(before + after)) {
    throw new Error(
      `"${pattern}": a range cannot be combined with other members; write node-{1..3}:9081, ` +
        "or list every member, as in 1=a:9081,2=b:9081",
    );
  }
  const { first, count, width } = numbersOf(range);
  const firstId = Math.max(1, first);
  const addressOf = (id: number): string => {
    const digits = String(id - firstId + first).padStart(width, "0");
    const address = `${before}${digits}${after}`;
    parseHostPort(address);
    return address;
  };
  return { first, firstId, count, addressOf };
}

/** Parses a range such as `1..3`. `width` is the zero-padded width, which is 2 for `01..03`. */
function numbersOf(range: string): { first: number; count: number; width: number } {
  const [, from = "", to = ""] = /^(\d{1,10})\.\.(\d{1,10})$/.exec(range) ?? [];
  const count = Number(to) - Number(from) + 1;
  if (from === "" || !(count >= 1)) {
    throw new Error(`{${range}} is not a valid range; write the lower number first, as in {1..3}`);
  }
  if (count > INITIAL_MEMBERS_MAX) {
    throw new Error(`{${range}} expands to ${count} members; the limit is ${INITIAL_MEMBERS_MAX}`);
  }
  const isPadded = [from, to].some((digits) => digits.length > 1 && digits.startsWith("0"));
  if (isPadded && from.length !== to.length) {
    throw new Error(`{${range}}: pad both numbers to the same width, as in {01..12}`);
  }
  return { first: Number(from), count, width: isPadded ? from.length : 1 };
}
