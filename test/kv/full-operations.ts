import * as fc from "fast-check";
import type { SessionMark, TxnCommand, TxnOperation } from "../../src/wire/codec/kv-command.ts";
import { Slab } from "../../src/wire/codec/slab.ts";
import type { WriteCommand } from "../../src/wire/codec/write-command.ts";
import { encodeWriteCommand } from "../../src/wire/codec/write-command-encoder.ts";
import { appendStamp, encodeKvWrite, withSession } from "../../src/wire/codec/write-marks.ts";
import { bytes } from "./commands.ts";

/** One step of a property test: a command, or an action on the machine between commands. */
export type FullStep =
  | {
      readonly kind: "command";
      readonly command: WriteCommand;
      /** Cluster time elapsed since the previous command. */
      readonly passedMs: number;
      readonly mark: SessionMark | undefined;
    }
  /** Expires the due leases, as a leader would. */
  | { readonly kind: "expire"; readonly passedMs: number }
  /** Compacts at `back` revisions before the current one. */
  | { readonly kind: "compact"; readonly back: number }
  | { readonly kind: "restore" | "view" | "look" };

const slab = new Slab();

/** Few keys, so that commands collide. */
const keyNames = ["a", "ab", "b", "ba", "c\xff", "\0"];
export const keys = fc.constantFrom(...keyNames).map(bytes);
const values = fc.constantFrom("", "x", "xy", "z").map(bytes);
const leaseIds = fc.constantFrom(1, 2, 3);
/** Lease IDs from etcd clients that need an alias. */
const aliases = fc.constantFrom(-1n, 2n ** 52n, 2n ** 63n - 1n);
const ttls = fc.constantFrom(1000, 1500, 4000);
const rangeEnds = fc.option(fc.constantFrom("", "b", "ba", "c").map(bytes), { nil: undefined });
export const spans = fc.record({ key: keys, rangeEnd: rangeEnds });

const noLifetime = { lease: fc.constant(0), ttlMs: fc.constant(0) };
const puts = fc.oneof(
  { weight: 5, arbitrary: putWith(noLifetime) },
  { weight: 2, arbitrary: putWith({ ...noLifetime, lease: leaseIds }) },
  { weight: 2, arbitrary: putWith({ ...noLifetime, ttlMs: ttls }) },
  { weight: 2, arbitrary: putWith(noLifetime).map((put) => ({ ...put, keepLease: true })) },
  { weight: 1, arbitrary: putWith({ ...noLifetime, lease: leaseIds }).map(keepingValue) },
  {
    weight: 2,
    arbitrary: fc
      .tuple(putWith(noLifetime), aliases)
      .map(([put, leaseAlias]) => ({ ...put, leaseAlias })),
  },
);

function keepingValue<Put>(put: Put) {
  return { ...put, value: new Uint8Array(0), keepValue: true };
}

function putWith(lifetime: { lease: fc.Arbitrary<number>; ttlMs: fc.Arbitrary<number> }) {
  return fc.record({ kind: fc.constant("put" as const), key: keys, value: values, ...lifetime });
}

const deleteRange = spans.map((span) => ({ kind: "deleteRange" as const, ...span }));

const range = spans.map((span) => ({
  kind: "range" as const,
  ...span,
  limit: 0,
  revision: 0,
  keysOnly: false,
  countOnly: false,
  descending: false,
}));

const compares = fc.record(
  {
    key: keys,
    rangeEnd: rangeEnds,
    target: fc.constantFrom(
      "version" as const,
      "createRevision" as const,
      "modRevision" as const,
      "value" as const,
      "lease" as const,
    ),
    result: fc.constantFrom(
      "equal" as const,
      "greater" as const,
      "less" as const,
      "notEqual" as const,
    ),
    number: fc.nat(4),
    value: values,
    alias: fc.oneof(aliases, fc.constantFrom(0n, 2n)),
  },
  { requiredKeys: ["key", "rangeEnd", "target", "result", "number", "value"] },
);

const txn: fc.Arbitrary<TxnCommand> = fc.letrec<{ txn: TxnCommand; operation: TxnOperation }>(
  (tie) => ({
    operation: fc.oneof(
      { maxDepth: 2, depthIdentifier: "txn" },
      puts,
      deleteRange,
      range,
      tie("txn"),
    ),
    txn: fc.record({
      kind: fc.constant("txn" as const),
      compares: fc.array(compares, { maxLength: 2 }),
      success: fc.array(tie("operation"), { maxLength: 3, depthIdentifier: "txn" }),
      failure: fc.array(tie("operation"), { maxLength: 3, depthIdentifier: "txn" }),
    }),
  }),
).txn;

const leaseCommands = fc.oneof(
  fc.record({
    kind: fc.constant("leaseGrant" as const),
    id: fc.oneof(fc.constant(0), leaseIds),
    ttlMs: ttls,
    session: fc.boolean(),
  }),
  fc.record(
    {
      ...{ kind: fc.constant("leaseGrant" as const), id: fc.constant(0), alias: aliases },
      ...{ ttlMs: ttls, session: fc.boolean(), keysMax: fc.constantFrom(1, 2) },
    },
    { requiredKeys: ["kind", "id", "alias", "ttlMs", "session"] },
  ),
  fc.record({
    kind: fc.constantFrom("leaseKeepAlive" as const, "leaseRevoke" as const),
    id: fc.constant(0),
    alias: aliases,
  }),
  fc.record({ kind: fc.constant("leaseKeepAlive" as const), id: leaseIds }),
  fc.record({ kind: fc.constant("leaseRevoke" as const), id: leaseIds }),
  fc.record({
    kind: fc.constant("expire" as const),
    // Most of these deadlines do not match their leases.
    leases: fc.array(fc.record({ id: leaseIds, deadlineMs: fc.nat(9000) }), { maxLength: 3 }),
  }),
  fc.constant({ kind: "time" as const }),
  fc.constant({ kind: "begin" as const }),
);

const amounts = fc.constantFrom(0, 1, 5, Number.MAX_SAFE_INTEGER);

const commands: fc.Arbitrary<WriteCommand> = fc.oneof(
  { weight: 7, arbitrary: puts },
  {
    weight: 2,
    arbitrary: fc.record({
      ...{ kind: fc.constant("add" as const), key: keys, increase: amounts, decrease: amounts },
      ...{ ttlMs: fc.oneof(fc.constant(0), ttls), expiresAtMs: fc.constant(0) },
    }),
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("delete" as const), key: keys }) },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("compareAndSwap" as const),
      key: keys,
      expected: fc.option(values, { nil: undefined }),
      value: values,
    }),
  },
  { weight: 1, arbitrary: deleteRange },
  { weight: 4, arbitrary: txn },
  { weight: 4, arbitrary: leaseCommands },
);

const marks = fc
  .record({ id: leaseIds, sequence: fc.integer({ min: 1, max: 6 }), gap: fc.nat(3) })
  .map(({ id, sequence, gap }) => ({
    id,
    sequence,
    acknowledged: Math.max(0, sequence - 1 - gap),
  }));

export const steps: fc.Arbitrary<FullStep> = fc.oneof(
  {
    weight: 14,
    arbitrary: fc.record({
      kind: fc.constant("command" as const),
      command: commands,
      passedMs: fc.nat(400),
      mark: fc.option(marks, { nil: undefined, freq: 3 }),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant("expire" as const), passedMs: fc.nat(2000) }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("compact" as const), back: fc.nat(6) }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constantFrom("restore", "view", "look") }) },
) as fc.Arbitrary<FullStep>;

/** Encodes a command as it appears in the log. */
export function encoded(
  command: WriteCommand,
  stampMs: number | undefined,
  mark: SessionMark | undefined,
): Uint8Array {
  const write = encodeUnstamped(command, mark);
  return stampMs === undefined ? write : appendStamp(slab, write, stampMs);
}

function encodeUnstamped(command: WriteCommand, mark: SessionMark | undefined): Uint8Array {
  switch (command.kind) {
    case "put":
      // Exercise both encodings of a put; the value's length picks one.
      if (command.value.length === 2) return encodeKvWrite(slab, command, mark);
      return inSession(encodeWriteCommand(slab, command), mark);
    case "delete":
    case "compareAndSwap":
      return inSession(encodeWriteCommand(slab, command), mark);
    default:
      return encodeKvWrite(slab, command, mark);
  }
}

function inSession(write: Uint8Array, mark: SessionMark | undefined): Uint8Array {
  return mark === undefined ? write : withSession(slab, write, mark);
}
