import type { HistoryOperation, Instant } from "./history.ts";

/**
 * Parses a history in JSON Lines format, skipping blank lines and `#` comments. Throws an `Error`
 * that names the first invalid line.
 */
export function parseHistory(text: string): HistoryOperation[] {
  const operations: HistoryOperation[] = [];
  let number = 0;
  for (const line of text.split("\n")) {
    number += 1;
    const trimmed = line.trim();
    if (trimmed === "" || trimmed.startsWith("#")) continue;
    operations.push(parseLine(trimmed, number));
  }
  return operations;
}

function parseLine(line: string, number: number): HistoryOperation {
  const fail = (message: string): never => {
    throw new Error(`history line ${number}: ${message}`);
  };
  let parsed: unknown;
  try {
    parsed = JSON.parse(line);
  } catch (error) {
    throw new Error(`history line ${number}: not JSON`, { cause: error });
  }
  if (typeof parsed !== "object" || parsed === null) return fail("not an object");
  const fields = parsed as Record<string, unknown>;
  const text = (name: string): string | undefined => {
    const value = fields[name];
    if (value === undefined || value === null) return undefined;
    if (typeof value === "string" || typeof value === "number") return String(value);
    return fail(`"${name}" must be a string, got ${JSON.stringify(value)}`);
  };
  const flag = (name: string): boolean | undefined => {
    const value = fields[name];
    if (value === undefined || value === null) return undefined;
    return typeof value === "boolean" ? value : fail(`"${name}" must be true or false`);
  };
  const op = text("op");
  if (op !== "put" && op !== "get" && op !== "cas" && op !== "delete") {
    return fail(`"op" must be put, get, cas or delete, got ${JSON.stringify(op)}`);
  }
  const status = text("status");
  if (status !== "ok" && status !== "unknown" && status !== "fail") {
    return fail(`"status" must be ok, unknown or fail, got ${JSON.stringify(status)}`);
  }
  const rev = fields.rev ?? undefined;
  if (rev !== undefined && typeof rev !== "number") return fail(`"rev" must be a number`);
  const value = text("value");
  if (value === undefined && (op === "put" || op === "cas")) return fail(`${op} needs a "value"`);
  const done = flag("done");
  if (op === "cas" && status === "ok" && done === undefined) {
    return fail('a completed cas needs "done" (whether it succeeded)');
  }
  const call = instant(line, "call") ?? fail('"call" must be a non-negative number');
  const end = instant(line, "return");
  if (status === "ok" && end === undefined)
    return fail('completed operation has no "return" field');
  if (end !== undefined && end < call) return fail(`"return" ${end} is before "call" ${call}`);
  return {
    client: text("client") ?? fail(`"client" is missing`),
    node: text("node"),
    op,
    key: text("key") ?? fail(`"key" is missing`),
    value,
    expect: text("expect"),
    done,
    rev,
    call,
    return: end,
    status,
    stale: flag("stale"),
  };
}

/**
 * Extracts a timestamp from the raw line, because `JSON.parse` rounds beyond 2^53. Quotes inside
 * JSON strings are escaped, so the pattern matches only the field itself.
 */
function instant(line: string, name: string): Instant | undefined {
  const found = new RegExp(`(?<!\\\\)"${name}"\\s*:\\s*"?(\\d+)(\\.\\d+)?`).exec(line);
  if (found === null) return undefined;
  const [, whole, fraction] = found;
  if (fraction !== undefined) return Number(`${whole}${fraction}`);
  const value = BigInt(whole!);
  return value <= BigInt(Number.MAX_SAFE_INTEGER) ? Number(value) : value;
}
