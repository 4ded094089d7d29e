import type { CallResult } from "./bed.ts";

/**
 * Normalizes a response so that two servers can be compared, dropping IDs and the term. etcd
 * promises no order for ties in a descending sort, so only the sort field is compared.
 */
export function comparable(told: CallResult<never>, request: unknown): unknown {
  const answer: Plain = plain(told);
  if ("status" in answer) {
    if (isEitherError(JSON.stringify(plain(request)), `${answer.text}`)) return "a state error";
    // A documented difference: etcd reports an undecodable request as INTERNAL.
    const isUndecodable = "$unknown" in plain(request) && /^IN/.test(`${answer.status}`);
    return isUndecodable ? "undecodable" : answer;
  }
  return withoutTies(answer.answer as Plain, plain(request));
}

/**
 * A documented difference: if several operations of a transaction fail, etcd reports the first
 * error, and d-engine may report another. `request` is JSON.
 */
export function isEitherError(request: string, error: string): boolean {
  const hasSeveral = (request.match(/request_?(?:put|range)/gi) ?? []).length > 1;
  return hasSeveral && /lease not found|key not found|compacted|future revision/.test(error);
}

type Plain = { readonly [name: string]: unknown };

const sortedBy = ["key", "version", "createRevision", "modRevision", "value"];

function withoutTies(answer: Plain, request: Plain): Plain {
  const { kvs, responses, leases } = answer;
  // etcd lists leases in expiry order.
  if (Array.isArray(leases)) return { ...answer, leases: leases.map(({ ID }) => ID).sort() };
  // The remaining time depends on the clock, and the keys of a lease are in no order.
  if ("grantedTTL" in answer) {
    return {
      ...answer,
      TTL: Math.sign(Number(answer.TTL)),
      keys: (answer.keys as string[]).sort(),
    };
  }
  if (Array.isArray(responses)) {
    const branch = (answer.succeeded ? request.success : request.failure) as Operation[];
    const inner = responses.map(({ response }: Operation["response"], at) =>
      withoutTies(response.value ?? {}, branch[at]!.request?.value ?? {}),
    );
    return { ...answer, responses: inner };
  }
  const target = sortedBy[(request.sortTarget as number) ?? 0]!;
  if (!Array.isArray(kvs) || request.sortOrder !== 2 || target === "key") return answer;
  return { ...answer, kvs: kvs.map((pair: Plain) => pair[target]) };
}

interface Operation {
  readonly request: { readonly value: Plain };
  readonly response: { readonly response: { readonly value: Plain } };
}

const different = new Set(["clusterId", "memberId", "raftTerm", "$typeName"]);

/** Converts bytes and bigints to strings. */
export function plain(value: unknown): Plain {
  const text = JSON.stringify(value, function (this: Plain, name, converted) {
    if (different.has(name)) return undefined;
    // A Buffer has already been converted by its `toJSON`.
    const part = this[name] instanceof Uint8Array ? this[name] : converted;
    if (typeof part === "bigint") return `${part}`;
    return part instanceof Uint8Array ? Buffer.from(part).toString("latin1") : part;
  });
  return JSON.parse(text) as Plain;
}
