import * as fc from "fast-check";
import { Election, KV, Lease, Lock } from "../../src/wire/proto/etcd.ts";
import { create, type DescMessage, type MessageInitShape } from "../../src/wire/proto/index.ts";
import type { Method } from "./bed.ts";
import { type StepAt, stepOf } from "./requests.ts";

const [int64Min, int64Max] = [-(2n ** 63n), 2n ** 63n - 1n];
const numbers = fc.constantFrom(0n, 0n, 1n, -1n, -5n, 2n ** 53n + 1n, int64Min, int64Max);
const enums = fc.constantFrom(0, 0, 1, 3, 4, 5, 99, -1);
const key = fc.constantFrom("a", "a", "b", "\0", "").map((text) => Buffer.from(text));
const span = { key, rangeEnd: fc.constantFrom("", "\0", "a", "z").map((end) => Buffer.from(end)) };

function stepsOf<Request extends DescMessage>(
  method: Method<Request, DescMessage>,
  requests: fc.Arbitrary<object>,
): fc.Arbitrary<StepAt> {
  return requests.map((request) => () => stepOf(method, request as MessageInitShape<Request>));
}

const rangeFields = {
  ...{ ...span, limit: numbers, revision: numbers, sortOrder: enums, sortTarget: enums },
  ...{ minModRevision: numbers, maxModRevision: numbers },
  ...{ minCreateRevision: numbers, maxCreateRevision: numbers },
};
const ranges = fc.record(rangeFields, { requiredKeys: ["key", "rangeEnd"] });
/** A documented difference: in a transaction, etcd takes a negative revision for a compacted one. */
const innerRanges = ranges.filter(({ revision = 0n }) => revision >= 0n);
const puts = fc.record(
  { key, lease: numbers, ignoreValue: fc.boolean(), ignoreLease: fc.boolean() },
  { requiredKeys: ["key"] },
);

/** The operand is often not the one that the target names. */
const compares = fc.record({
  ...{ ...span, result: enums, target: enums },
  targetUnion: fc.oneof(
    fc.constant({ case: undefined }),
    fc.record({ case: fc.constant("value"), value: key }),
    fc.record({
      case: fc.constantFrom("version", "createRevision", "modRevision", "lease"),
      value: numbers,
    }),
  ),
});

const operation = (kind: string, value: object) => ({ request: { case: kind, value } });
const operations = fc.oneof(
  { weight: 3, arbitrary: innerRanges.map((range) => operation("requestRange", range)) },
  { weight: 3, arbitrary: puts.map((put) => operation("requestPut", put)) },
  { weight: 1, arbitrary: fc.constantFrom({}, operation("requestTxn", {})) },
);
const few = <Item>(items: fc.Arbitrary<Item>) => fc.array(items, { maxLength: 2 });
const txns = fc.oneof(
  fc.record({ compare: few(compares) }),
  fc.record({ compare: few(compares), success: few(operations), failure: few(operations) }),
);

const reads = (length: number) =>
  Array.from({ length }, () => operation("requestRange", { key: Uint8Array.of(1) }));
/** Transactions around the limit of 128 operations, which nested ones share. */
const longTxns = fc
  .record({ outer: fc.constantFrom(0, 63, 127, 128), inner: fc.constantFrom(0, 1, 64, 65, 128) })
  .map(({ outer, inner }) => ({
    failure: [...reads(outer), operation("requestTxn", { success: reads(inner) })],
  }));

/** A put followed by an unknown field, a field of the wrong wire type, or a truncated field. */
const rawPuts = fc
  .constantFrom(
    { no: 99, wireType: 0, data: Uint8Array.of(1) },
    { no: 99, wireType: 2, data: Uint8Array.of(1, 7) },
    { no: 1, wireType: 2, data: Uint8Array.of(1, 98) },
    { no: 2, wireType: 2, data: Uint8Array.of(9, 1) },
    { no: 3, wireType: 0, data: Uint8Array.of(0x80) },
    { no: 99, wireType: 7, data: Uint8Array.of(0) },
  )
  .map((field) => ({
    ...create(KV.method.put.input, { key: Buffer.from("a") }),
    $unknown: [field],
  }));

const leaseIds = fc.constantFrom(1n, 2n, 5n, int64Min, int64Max);
/** No lease may expire during a test. The last TTL is the largest that d-engine grants. */
const ttls = fc.constantFrom(9_000_000_001n, int64Max, 315_360_000n);
const leader = fc.record({ name: key, key, rev: numbers, lease: leaseIds });

/** A documented difference: etcd accepts revision 0 once, before the first real compaction. */
const compactions = fc.record({ revision: numbers.filter(Boolean), physical: fc.boolean() });

/** Requests that no well-behaved client sends: unknown enums, extreme numbers, missing parts. */
export const oddSteps: fc.Arbitrary<StepAt> = fc.oneof(
  { weight: 6, arbitrary: stepsOf(KV.method.range, ranges) },
  { weight: 8, arbitrary: stepsOf(KV.method.txn, txns) },
  stepsOf(KV.method.txn, longTxns),
  stepsOf(KV.method.put, puts),
  stepsOf(KV.method.put, rawPuts),
  stepsOf(KV.method.deleteRange, fc.record(span)),
  stepsOf(KV.method.compact, compactions),
  stepsOf(Lease.method.leaseGrant, fc.record({ ID: leaseIds, TTL: ttls })),
  stepsOf(Lease.method.leaseRevoke, fc.record({ ID: numbers })),
  stepsOf(Lease.method.leaseTimeToLive, fc.record({ ID: numbers, keys: fc.boolean() })),
  stepsOf(Lock.method.lock, fc.record({ name: key, lease: fc.constant(404n) })),
  stepsOf(Lock.method.unlock, fc.record({ key })),
  stepsOf(Election.method.leader, fc.record({ name: key })),
  stepsOf(Election.method.proclaim, fc.record({ leader }, { requiredKeys: [] })),
  stepsOf(Election.method.resign, fc.record({ leader }, { requiredKeys: [] })),
);
