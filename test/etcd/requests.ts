import * as fc from "fast-check";
import {
  type Compare_CompareResult,
  type Compare_CompareTarget,
  type CompareSchema,
  type DeleteRangeRequestSchema,
  Election,
  KV,
  Lease,
  Lock,
  type PutRequestSchema,
  type RangeRequest_SortOrder,
  type RangeRequest_SortTarget,
  type RangeRequestSchema,
  type RequestOpSchema,
  type TxnRequestSchema,
} from "../../src/wire/proto/etcd.ts";
import type { DescMessage, MessageInitShape } from "../../src/wire/proto/index.ts";
import type { CallResult, EtcdLike, Method } from "./bed.ts";

type Range = MessageInitShape<typeof RangeRequestSchema>;
type Put = MessageInitShape<typeof PutRequestSchema>;
type DeleteRange = MessageInitShape<typeof DeleteRangeRequestSchema>;
type Compare = MessageInitShape<typeof CompareSchema>;
type Operation = MessageInitShape<typeof RequestOpSchema>;
type Txn = MessageInitShape<typeof TxnRequestSchema>;

/** A request built for the store's current revision. */
export interface Step {
  readonly name: string;
  readonly method: Method<DescMessage, DescMessage>;
  readonly request: unknown;
  ask(etcd: Pick<EtcdLike, "ask">): Promise<CallResult<never>>;
}

/** Builds a step. Revisions in the request are relative to the current one. */
export type StepAt = (revision: bigint) => Step;

/** Few keys, so that requests collide. */
const texts = ["a", "ab", "b", "ba", "c", "\xff"];
const bytes = (text: string): Uint8Array => Uint8Array.from(text, (one) => one.charCodeAt(0));
const keys = fc.oneof(
  { weight: 30, arbitrary: fc.constantFrom(...texts).map(bytes) },
  { weight: 1, arbitrary: fc.constant(bytes("")) },
);
const values = fc.constantFrom("", "x", "xy", "z").map(bytes);
const rangeEnds = fc.constantFrom("", "", "\0", "\0", "b", "ba", "c", "d", "a").map(bytes);
const spans = { key: keys, rangeEnd: rangeEnds };
const rarely = fc.nat(9).map((number) => number === 0);

/** Offset from the current revision; usually none. */
const distances = fc.oneof(
  { weight: 3, arbitrary: fc.constant(undefined) },
  { weight: 1, arbitrary: fc.integer({ min: -2, max: 12 }) },
);
const revisionAt = (revision: bigint, distance: number | undefined): bigint => {
  if (distance === undefined) return 0n;
  const at = revision - BigInt(distance);
  return at < 1n ? 1n : at;
};

type At<T> = (revision: bigint) => T;

const ranges: fc.Arbitrary<At<Range>> = fc
  .record({
    ...spans,
    limit: fc.constantFrom(0n, 0n, 1n, 2n, 5n, -1n),
    distance: distances,
    sortOrder: fc.integer({ min: 0, max: 2 }) as fc.Arbitrary<RangeRequest_SortOrder>,
    sortTarget: fc.constantFrom(0, 0, 0, 1, 2, 3, 4) as fc.Arbitrary<RangeRequest_SortTarget>,
    serializable: fc.boolean(),
    keysOnly: rarely,
    countOnly: rarely,
    minMod: distances,
    maxMod: distances,
    minCreate: distances,
    maxCreate: distances,
  })
  .map(({ distance, minMod, maxMod, minCreate, maxCreate, ...range }) => (revision) => ({
    ...range,
    revision: revisionAt(revision, distance),
    minModRevision: revisionAt(revision, minMod),
    maxModRevision: revisionAt(revision, maxMod),
    minCreateRevision: revisionAt(revision, minCreate),
    maxCreateRevision: revisionAt(revision, maxCreate),
  }));

/** Any signed 64-bit number is a valid lease ID. */
const leaseIds = fc.constantFrom(1n, 2n, -1n, 2n ** 62n);

const puts: fc.Arbitrary<Put> = fc.record({
  key: keys,
  value: values,
  prevKv: fc.boolean(),
  ignoreValue: rarely,
  ignoreLease: rarely,
  lease: fc.oneof(
    { weight: 5, arbitrary: fc.constant(0n) },
    { weight: 2, arbitrary: leaseIds },
    { weight: 1, arbitrary: fc.constantFrom(77n, -77n) },
  ),
});

const deletes: fc.Arbitrary<DeleteRange> = fc.record({ ...spans, prevKv: fc.boolean() });
/**
 * In a transaction, etcd fails to notice that an open-ended delete overlaps a put; we reject that.
 */
const shortDeletes = deletes.filter(({ rangeEnd }) => rangeEnd?.[0] !== 0);

const compares: fc.Arbitrary<At<Compare>> = fc
  .record({
    key: keys,
    rangeEnd: fc.constantFrom("", "", "", "\0", "c").map(bytes),
    result: fc.integer({ min: 0, max: 3 }) as fc.Arbitrary<Compare_CompareResult>,
    target: fc.integer({ min: 0, max: 4 }) as fc.Arbitrary<Compare_CompareTarget>,
    value: values,
    small: fc.constantFrom(0n, 1n, 2n, -1n, 2n ** 62n, 2n ** 53n),
    distance: distances,
  })
  .map(({ value, small, distance, ...compare }) => (revision) => {
    const about = distance === undefined ? small : revisionAt(revision, distance);
    const unions = [
      { case: "version", value: small },
      { case: "createRevision", value: about },
      { case: "modRevision", value: about },
      { case: "value", value },
      { case: "lease", value: small },
    ] as const;
    return { ...compare, targetUnion: unions[compare.target]! };
  });

const txns = fc
  .letrec<{ txn: At<Txn>; operation: At<Operation> }>((tie) => ({
    operation: fc.oneof(
      { maxDepth: 2, depthIdentifier: "txn" },
      { weight: 3, arbitrary: puts.map((value) => () => requestOf("requestPut", value)) },
      {
        weight: 3,
        arbitrary: ranges.map(
          (at): At<Operation> =>
            (revision) =>
              requestOf("requestRange", at(revision)),
        ),
      },
      {
        weight: 2,
        arbitrary: shortDeletes.map((value) => () => requestOf("requestDeleteRange", value)),
      },
      {
        weight: 1,
        arbitrary: tie("txn").map(
          (at): At<Operation> =>
            (revision) =>
              requestOf("requestTxn", at(revision)),
        ),
      },
    ),
    txn: fc
      .record({
        compare: fc.array(compares, { maxLength: 2 }),
        success: fc.array(tie("operation"), { maxLength: 4, depthIdentifier: "txn" }),
        failure: fc.array(tie("operation"), { maxLength: 4, depthIdentifier: "txn" }),
      })
      .map(({ compare, success, failure }) => (revision) => ({
        compare: compare.map((at) => at(revision)),
        success: success.map((at) => at(revision)),
        failure: failure.map((at) => at(revision)),
      })),
  }))
  .txn.filter((at) => !isOverlooked(at(1n)));

/**
 * Whether a nested transaction deletes a key that an earlier one may have put. We reject that as a
 * duplicate key, but etcd does not detect it.
 */
function isOverlooked({ success = [], failure = [] }: Txn): boolean {
  return [success, failure].some((operations) => {
    const before: string[] = [];
    return operations.some(({ request }) => {
      if (request?.case !== "requestTxn") return false;
      const inner = changesIn(request.value as Txn);
      const isMet = inner.deletes.some(([from, to]) => before.some((k) => from <= k && k < to));
      before.push(...inner.puts);
      return isMet || isOverlooked(request.value as Txn);
    });
  });
}

/** Collects the changes of both branches at any depth. */
function changesIn({ success = [], failure = [] }: Txn): Changes {
  const changes: Changes = { puts: [], deletes: [] };
  for (const { request } of [...success, ...failure]) {
    const { key, rangeEnd } = (request?.value ?? {}) as DeleteRange;
    const [from, to] = [key, rangeEnd].map((part) => Buffer.from(part ?? []).toString("latin1"));
    if (request?.case === "requestPut") changes.puts.push(from!);
    if (request?.case === "requestDeleteRange") changes.deletes.push([from!, to || `${from}\0`]);
    if (request?.case !== "requestTxn") continue;
    const inner = changesIn(request.value as Txn);
    changes.puts.push(...inner.puts);
    changes.deletes.push(...inner.deletes);
  }
  return changes;
}

interface Changes {
  readonly puts: string[];
  readonly deletes: [from: string, to: string][];
}

function requestOf(name: string, value: unknown): Operation {
  return { request: { case: name, value } } as Operation;
}

export function stepOf<Request extends DescMessage, Response extends DescMessage>(
  method: Method<Request, Response>,
  request: MessageInitShape<Request>,
): Step {
  const ask = (etcd: Pick<EtcdLike, "ask">) =>
    etcd.ask(method, request) as Promise<CallResult<never>>;
  return { name: method.name, method, request, ask };
}

/** Lease requests, with TTLs long enough not to expire during the test. */
const leases: fc.Arbitrary<StepAt> = fc.oneof(
  leaseIds.map((ID) => () => stepOf(Lease.method.leaseGrant, { ID, TTL: 5_000n })),
  leaseIds.map((ID) => () => stepOf(Lease.method.leaseRevoke, { ID })),
  fc.constant(() => stepOf(Lease.method.leaseLeases, {})),
);

/** Requests that usually change state. */
export const changes: fc.Arbitrary<StepAt> = fc.oneof(
  { weight: 1, arbitrary: leases },
  { weight: 4, arbitrary: puts.map((put) => () => stepOf(KV.method.put, put)) },
  { weight: 1, arbitrary: deletes.map((one) => () => stepOf(KV.method.deleteRange, one)) },
  {
    weight: 2,
    arbitrary: txns.map(
      (at): StepAt =>
        (now) =>
          stepOf(KV.method.txn, at(now)),
    ),
  },
);

/** Each lease has its own lock and election, so that no call blocks. */
const queues: fc.Arbitrary<StepAt> = fc.oneof(
  leaseIds.map((lease) => () => stepOf(Lock.method.lock, { name: bytes(`l${lease}`), lease })),
  leaseIds.map(
    (lease) => () => stepOf(Lock.method.unlock, { key: bytes(`l${lease}/${lease.toString(16)}`) }),
  ),
  fc.record({ lease: leaseIds, value: values }).map(({ lease, value }) => () => {
    return stepOf(Election.method.campaign, { name: bytes(`e${lease}`), lease, value });
  }),
  leaseIds.map((lease) => () => stepOf(Election.method.leader, { name: bytes(`e${lease}`) })),
  fc.record({ lease: leaseIds, value: values, distance: fc.nat(3), resigns: rarely }).map(
    ({ lease, value, distance, resigns }): StepAt =>
      (now) => {
        const place = {
          key: bytes(`e${lease}/${lease.toString(16)}`),
          rev: now - BigInt(distance),
          lease,
        };
        const leader = { ...place, name: bytes(`e${lease}`) };
        if (resigns) return stepOf(Election.method.resign, { leader });
        return stepOf(Election.method.proclaim, { leader, value });
      },
  ),
);

/** Any request to the KV, Lease, Lock or Election service. */
export const steps: fc.Arbitrary<StepAt> = fc.oneof(
  { weight: 2, arbitrary: leases },
  { weight: 1, arbitrary: queues },
  { weight: 8, arbitrary: puts.map((put) => () => stepOf(KV.method.put, put)) },
  {
    weight: 8,
    arbitrary: ranges.map(
      (at): StepAt =>
        (now) =>
          stepOf(KV.method.range, at(now)),
    ),
  },
  { weight: 2, arbitrary: deletes.map((one) => () => stepOf(KV.method.deleteRange, one)) },
  {
    weight: 8,
    arbitrary: txns.map(
      (at): StepAt =>
        (now) =>
          stepOf(KV.method.txn, at(now)),
    ),
  },
  {
    weight: 1,
    arbitrary: fc.integer({ min: -1, max: 20 }).map(
      (distance): StepAt =>
        (now) => {
          return stepOf(KV.method.compact, { revision: revisionAt(now, distance) });
        },
    ),
  },
);
