import type { CallResult } from "./bed.js";

/**
 * Normalizes a response so that two servers can be compared, dropping IDs and the term. etcd
 * promises no order for ties in a descending sort, so only the sort field is compared. If several
 * operations of a transaction fail, etcd versions differ in which error they report.
 */
export function comparable(told: CallResult<never>, request: unknown): unknown {
  const answer: Plain = plain(told);
  if ("status" in answer) {
    const isOfState = "success" in plain(request) && ofState.test(String(answer.text));
    return isOfState ? "refused as the state is" : answer;
  }
  return withoutTies(answer.answer as Plain, plain(request));
}

const ofState = /lease not found|key not found|compacted|future revision/;

type Plain = { readonly [name: string]: unknown };

const sortedBy = ["key", "version", "createRevision", "modRevision", "value"];

function withoutTies(answer: Plain, request: Plain): Plain {
  const { kvs, responses, leases } = answer;
  // etcd lists leases in expiry order.
  if (Array.isArray(leases)) return { ...answer, leases: leases.map(({ ID }) => ID).sort() };
  if (Array.isArray(responses)) {
    const branch = (answer.succeeded ? request.success : request.failure) as Operation[];
    const inner = responses.map(({ response }: Operation["response"], at) =>
      withoutTies(response.value, branch[at]!.request.value),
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
  const text = JSON.stringify(value, (name, part) => {
    if (different.has(name)) return undefined;
    if (typeof part === "bigint") return `${part}`;
    return part instanceof Uint8Array ? Buffer.from(part).toString("latin1") : part;
  });
  return JSON.parse(text) as Plain;
}
