import { isEngineError } from "../../base/errors.ts";
import { invariant } from "../../base/invariant.ts";
import type { Answer, ServeUnary } from "../../member/node/streams/served-call.ts";
import { rangesOf } from "../../store/kv/commands.ts";
import { type InParts, runToCompletion } from "../../store/kv/parts.ts";
import type { ReadSource } from "../../store/kv/store-state.ts";
import { planInParts, type TxnPlan } from "../../store/kv/txn/txn-plan.ts";
import type { TxnCommand, TxnResult } from "../../wire/codec/kv-command.ts";
import { encodeKvWrite } from "../../wire/codec/write-marks.ts";
import type { TxnRequest } from "../../wire/proto/etcd.ts";
import { refusal } from "../errors.ts";
import {
  type CallOptions,
  type EtcdNode,
  finishResponse,
  type PendingResponse,
} from "../etcd-node.ts";
import { atLeader } from "../leader/at-leader.ts";
import { answerInParts, answerTxn } from "./answer-txn.ts";
import { checkStillReader } from "./put.ts";
import { checkRevision } from "./range-pages.ts";
import { checkReader } from "./spans.ts";
import { decodeTxn, TXN_PART_BYTES } from "./txn-decoder.ts";
import {
  isReadOnly,
  isSerializable,
  newestRead,
  spansRead,
  spansShown,
  txnCommandOf,
} from "./txn-request.ts";

/** Serves Txn: runs one of two branches, with all changes in a single revision. */
export function serveTxn(etcd: EtcdNode): ServeUnary {
  return async (bytes, call) => {
    const isLarge = bytes.length > TXN_PART_BYTES;
    const preparing = prepare(etcd, bytes, isLarge);
    const { request, command, encoded } = isLarge
      ? await etcd.inTurns(preparing)
      : runToCompletion(preparing);
    if (encoded === undefined) return await read(etcd, request, command, call);
    const writing = atLeader(etcd, (_, bounds) =>
      write(etcd, { request, command, encoded }, bounds),
    );
    return await writing(bytes, call);
  };
}

interface Prepared<Encoded> {
  readonly request: TxnRequest;
  readonly command: TxnCommand;
  /** The command in log encoding; `undefined` for a read-only transaction. */
  readonly encoded: Encoded;
}

function* prepare(
  etcd: EtcdNode,
  bytes: Uint8Array,
  isLarge: boolean,
): InParts<Prepared<Uint8Array | undefined>> {
  const { txnOpsMax } = etcd.limits;
  const { txnOperationsMax } = etcd.node.store.limits;
  // A read-only transaction without nesting bypasses the log, so only etcd's limit applies to its
  // compare, success and failure lists.
  const request = yield* decodeTxn(bytes, Math.max(2 * txnOperationsMax, 3 * txnOpsMax));
  const command = yield* txnCommandOf(request, txnOpsMax, isLarge);
  const encoded = isReadOnly(request) ? undefined : encodeKvWrite(etcd.commands, command);
  if (isLarge) yield;
  return { request, command, encoded };
}

async function read(
  etcd: EtcdNode,
  request: TxnRequest,
  command: TxnCommand,
  bounds: CallOptions,
): Promise<Answer> {
  const answering = await etcd.read(
    isSerializable(request),
    bounds,
    (store): PendingResponse => {
      checkReader(etcd.node, bounds.caller, spansRead(command));
      const first = planInParts(store, command).next();
      if (first.done === true) return answerTxn(etcd, store, request, resultOf(store, first.value));
      // The compares examine many keys, so restart on an immutable snapshot view.
      const { revision, leases, history } = store;
      const held = { revision, leases, records: etcd.node.store.view().state.records };
      return async () => {
        const plan = await etcd.inTurns(planInParts({ ...held, history: noEvents }, command));
        const result = resultOf({ ...held, history }, plan);
        return await answerInParts(etcd, { ...held, events: undefined }, request, result);
      };
    },
    () => rangesOf(command),
  );
  return typeof answering === "function" ? await answering() : answering;
}

const noEvents = { visitPutsBack: () => false };

/** @throws StatusError if a range asks for a compacted or future revision */
function resultOf(store: ReadSource, { succeeded, operations }: TxnPlan): TxnResult {
  for (const operation of operations) {
    if (operation.kind === "range") checkRevision(store, operation.revision);
  }
  return { succeeded, results: operations.map(() => unchanged) };
}

const unchanged = { kind: "deleted", deleted: 0 } as const;

async function write(
  etcd: EtcdNode,
  { request, command, encoded }: Prepared<Uint8Array>,
  bounds: CallOptions,
): Promise<Answer> {
  const shown = spansShown(request);
  const check = (): void => checkReader(etcd.node, bounds.caller, shown);
  check();
  const applied = etcd.writeDeleting(command, encoded, bounds, ({ detail }, store) => {
    invariant(detail?.kind === "txn", "expected a transaction outcome for a transaction");
    checkStillReader(check);
    return answerTxn(etcd, store, request, detail);
  });
  const answering = await applied.catch((error: unknown) => {
    const { revision } = etcd.node.store;
    const isToCome = isEngineError(error, "INVALID_REQUEST") && newestRead(command) > revision;
    throw isToCome ? refusal("futureRevision") : error;
  });
  return await finishResponse(answering);
}
