import { parseHostPort } from "@d-engine/rpc";

/** More members than a cluster can sensibly have, as each of them calls all others. */
export const INITIAL_MEMBERS_MAX = 99;

/** Whether a text names the first members by a range in braces, as in `node-{1..3}:9081`. */
export function isClusterPattern(cluster: unknown): boolean {
  return typeof cluster === "string" && /[{}]/.test(cluster);
}

/**
 * The members of `node-{1..3}:9081`, by the numbers in their addresses. `{0..2}` are members 1 to 3: the pods
 * of a StatefulSet count from 0, and ids from 1. The result depends on the text alone, since every member
 * derives the id of the cluster from it.
 *
 * @throws Error saying what is wrong with the pattern
 */
export function expandClusterPattern(pattern: string): Readonly<Record<number, string>> {
  const { firstId, count, addressOf } = parse(pattern);
  const ids = Array.from({ length: count }, (_, at) => firstId + at);
  return Object.fromEntries(ids.map((id) => [id, addressOf(id)]));
}

/** The address that continues a pattern, for a node that is added to the cluster later. */
export function addressInPattern(pattern: string, id: number): string {
  return parse(pattern).addressOf(id);
}

/**
 * Further members whose number is somewhere in the names of a machine: with `node-{1..3}.db2:9081`, 4 is
 * `node-4.db2:9081` for the host `node-4`.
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
      // A port or a part of an IP address that is too high: nobody has it.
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
    throw new Error(`"${pattern}" must have one range in braces, as in node-{1..3}:9081`);
  }
  const [, before = "", range = "", after = ""] = parts;
  if (/[,=]/.test(before + after)) {
    throw new Error(
      `"${pattern}": a range names all members, so nothing can be listed beside it; write ` +
        "node-{1..3}:9081, or every member as in 1=a:9081,2=b:9081",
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

/** The numbers of `1..3`, and how many digits each has at least in an address: two with `01..03`. */
function numbersOf(range: string): { first: number; count: number; width: number } {
  const [, from = "", to = ""] = /^(\d{1,10})\.\.(\d{1,10})$/.exec(range) ?? [];
  const count = Number(to) - Number(from) + 1;
  if (from === "" || !(count >= 1)) {
    throw new Error(`{${range}} is no range; write the lower number first, as in {1..3}`);
  }
  if (count > INITIAL_MEMBERS_MAX) {
    throw new Error(`{${range}} names ${count} members, of at most ${INITIAL_MEMBERS_MAX}`);
  }
  const isPadded = [from, to].some((digits) => digits.length > 1 && digits.startsWith("0"));
  if (isPadded && from.length !== to.length) {
    throw new Error(`{${range}}: write both numbers with as many digits, as in {01..12}`);
  }
  return { first: Number(from), count, width: isPadded ? from.length : 1 };
}
