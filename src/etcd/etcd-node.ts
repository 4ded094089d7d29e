import { EngineError, isEngineError } from "../base/errors.ts";
import type { NodeId } from "../base/ids.ts";
import { PROGRAM } from "../member/node/kv-node/caller.ts";
import type { KvNode } from "../member/node/kv-node/kv-node.ts";
import type { Monitoring } from "../member/node/members/monitoring.ts";
import type { OwnAddress } from "../member/node/services/cluster-view.ts";
import type { SharedStreams } from "../member/node/services/member-services.ts";
import type { CallPassing } from "../member/node/streams/call-passing.ts";
import type { Answer, UnaryRequest } from "../member/node/streams/served-call.ts";
import type { UserAccounts } from "../member/node/streams/user-accounts.ts";
import { TOO_MANY_DELETES } from "../store/kv/handlers/delete-range.ts";
import type { InParts } from "../store/kv/parts.ts";
import type { KeyRange } from "../store/kv/prefix-range.ts";
import type { ReadSource } from "../store/kv/store-state.ts";
import type { WriteOutcome } from "../store/kv/write-outcome.ts";
import type { DeleteRangeCommand, TxnCommand } from "../wire/codec/kv-command.ts";
import { Slab } from "../wire/codec/slab.ts";
import { encodeKvWrite } from "../wire/codec/write-marks.ts";
import { TxnRequestSchema } from "../wire/proto/etcd.ts";
import { create, toBinary } from "../wire/proto/index.ts";
import { refusal } from "./errors.ts";
import { tooLarge, WAS_APPLIED } from "./kv/answer-limits.ts";
import { atLeader } from "./leader/at-leader.ts";
import { etcdAnswer } from "./wire/etcd-pair.ts";
import { Headers } from "./wire/header.ts";
import { encodeKvAnswer, type KvAnswer } from "./wire/kv-answers.ts";

/** The limits that etcd lets operators change. */
export interface EtcdLimits {
  /**
   * Maximum length of a transaction's compare, success or failure list. Nested transactions are
   * limited to what the longest list leaves over.
   */
  readonly txnOpsMax: number;
  /** Maximum size of a write in bytes. */
  readonly requestBytesMax: number;
  /** Maximum size of a response in bytes. */
  readonly answerBytesMax: number;
}

const DEFAULT_LIMITS: EtcdLimits = {
  txnOpsMax: 128,
  requestBytesMax: 1.5 * 1024 * 1024,
  answerBytesMax: 2 ** 31 - 1,
};

export interface EtcdSetup {
  /** @defaultValue etcd's defaults */
  readonly limits?: EtcdLimits | undefined;
  readonly node: KvNode;
  /** Returns this node's client address, given the authority that the caller dialed. */
  readonly ownAddress: OwnAddress;
  /** Whether this node and all other members require TLS. */
  readonly isSecure: boolean;
  /** Returns a member's profile: empty if it has none, `undefined` if it has not been heard of. */
  readonly profileOf?: ((id: NodeId) => string | undefined) | undefined;
  /** State that etcd streams share with the streams of the node's native services. */
  readonly streams: SharedStreams;
  /** Forwards calls that only the leader can serve. */
  readonly members: Pick<CallPassing, "ask"> & Partial<CallPassing>;
  /** Manages passwords and tokens. */
  readonly users: UserAccounts;
  /** Without it, `/metrics` has no samples for peers and the process. */
  readonly monitoring?: Monitoring | undefined;
  /**
   * The origins of the web pages that may use the JSON gateway, like etcd's `--cors`.
   * @defaultValue none
   */
  readonly corsOrigins?: readonly string[] | undefined;
}

/** The call options that apply to reads and writes. */
export type CallOptions = Pick<UnaryRequest, "timeoutMs"> & Requester;

/** The caller, and the headers that identify it to the leader. */
type Requester = Pick<UnaryRequest, "caller"> & Partial<Pick<UnaryRequest, "headers">>;

/** An encoded response, or a function that builds a large one across event-loop iterations. */
export type PendingResponse = Answer | (() => Promise<Answer>);

/**
 * Adapts a node for the etcd services: initializes the store's revision and adds response headers.
 */
export class EtcdNode {
  readonly node: KvNode;
  readonly setup: EtcdSetup;
  readonly limits: EtcdLimits;
  readonly headers: Headers;
  readonly commands = new Slab();
  /** Writes that found no leader, or lost it after they were forwarded. */
  failedProposals = 0;
  readonly #answers = new Slab();
  #beginning: Promise<unknown> | undefined;

  constructor(setup: EtcdSetup) {
    this.setup = setup;
    this.limits = setup.limits ?? DEFAULT_LIMITS;
    this.node = setup.node;
    this.headers = new Headers(setup.node.identity);
  }

  /** An encoded `ResponseHeader`. */
  header(revision: number = this.node.store.revision): Uint8Array {
    return this.headers.encode(revision, this.#term);
  }

  get #term(): number {
    return this.node.driver.leader.current?.term ?? 0;
  }

  /** Returns the response header as a message for the generated code. */
  headerMessage() {
    return {
      clusterId: this.headers.clusterId,
      memberId: BigInt(this.node.identity.nodeId),
      revision: BigInt(this.node.store.revision),
      raftTerm: BigInt(this.#term),
    };
  }

  /** @throws StatusError if the response is too large */
  answer(answer: KvAnswer): Answer {
    const told = etcdAnswer(answer, this.node.store.leaseNames);
    const response = encodeKvAnswer(told, this.header(answer.revision), this.#answers);
    const hint = answer.kind === "range" ? undefined : WAS_APPLIED;
    this.checkAnswerSize(response.body.length + (response.rest?.bytes ?? 0), hint);
    const { rest } = response;
    if (rest === undefined) return response;
    this.node.store.keepFiles();
    return { ...response, rest: { ...rest, pieces: this.holdingViews(rest.pieces) } };
  }

  /** Yields parts that are read from views, and keeps those readable while the client pauses. */
  async *holdingViews<Part>(parts: AsyncIterable<Part>): AsyncGenerator<Part, void> {
    const release = this.node.store.holdViews();
    try {
      yield* parts;
    } finally {
      release();
    }
  }

  /** @throws StatusError if a response of this size is too large */
  checkAnswerSize(bytes: number, hint = "ask for it in pages, with a limit"): void {
    const { answerBytesMax } = this.limits;
    if (bytes > answerBytesMax) throw tooLarge(answerBytesMax, hint);
  }

  /** Encodes a response that contains only a header. */
  done(revision: number): Uint8Array {
    return this.headers.alone(revision, this.#term, this.#answers);
  }

  /**
   * Resolves once the store is at revision 1 or later, since etcd's revisions start at 1. Returns
   * `undefined` if there is nothing to wait for. The first call to any member initializes the
   * store.
   */
  begun({ caller, headers = ownCall.headers }: Requester): Promise<unknown> | undefined {
    if (!this.#mustBeginFor(caller)) return undefined;
    const begin = atLeader(this, async () => {
      await this.#beginHere();
      return { body: new Uint8Array(0) };
    });
    this.#beginning ??= begin(emptyTxn, { ...ownCall, headers }).finally(() => {
      this.#beginning = undefined;
    });
    return this.#beginning;
  }

  /** Initializing the store is a write, so an unauthenticated caller must not trigger it. */
  #mustBeginFor(caller: Requester["caller"]): boolean {
    if (this.node.store.revision > 0) return false;
    try {
      this.node.auth.checkUser(caller);
      return true;
    } catch (error) {
      if (!isEngineError(error)) throw error;
      return error.code !== "UNAUTHENTICATED";
    }
  }

  async #beginHere(): Promise<void> {
    if (this.node.store.revision > 0) return;
    await this.node.write(encodeKvWrite(this.commands, { kind: "begin" }));
  }

  /**
   * Applies a command and resolves with the result of `finish`. `finish` runs in the event-loop
   * iteration that applies the command, so it sees the state right after the command, and the
   * latest events hold the previous values. The node takes ownership of `command`.
   */
  write<T>(
    command: Uint8Array,
    bounds: CallOptions,
    finish: (outcome: WriteOutcome, store: ReadSource) => T,
  ): Promise<T> {
    if (command.length > this.limits.requestBytesMax) {
      return Promise.reject(refusal("requestTooLarge"));
    }
    const { node } = this;
    const options = { caller: bounds.caller, timeoutMs: bounds.timeoutMs };
    const applied = (outcome: WriteOutcome): T => finish(outcome, node.store.readSource);
    if (!this.#mustBeginFor(bounds.caller)) return node.writeWith(command, applied, options);
    return this.#beginHere().then(() => node.writeWith(command, applied, options));
  }

  /**
   * Like `write`, for a command that may delete any number of keys. Lifting the store's limit
   * requires a feature level, so that is done only after the store has refused the command.
   */
  writeDeleting<T>(
    command: DeleteRangeCommand | TxnCommand,
    encoded: Uint8Array,
    bounds: CallOptions,
    finish: (outcome: WriteOutcome, store: ReadSource) => T,
  ): Promise<T> {
    return this.write(encoded, bounds, finish).catch((error: unknown) => {
      if (!isEngineError(error) || error.message !== TOO_MANY_DELETES.message) throw error;
      const unlimited = encodeKvWrite(this.commands, { ...command, unlimited: true });
      return this.write(unlimited, bounds, finish);
    });
  }

  /** Runs incremental work, yielding to the event loop between steps. */
  async inTurns<Result>(parts: InParts<Result>): Promise<Result> {
    for (;;) {
      const part = parts.next();
      if (part.done === true) return part.value;
      await this.nextTurn();
    }
  }

  /** Resolves in a later event-loop iteration. */
  nextTurn(): Promise<void> {
    return new Promise((resolve) => this.setup.streams.watch.clock.defer(resolve));
  }

  /** Calls `serve` once the state meets the requested consistency for the `ranges` that it reads. */
  async read<T>(
    isSerializable: boolean,
    bounds: CallOptions,
    serve: (store: ReadSource) => T,
    ranges?: () => Iterable<KeyRange>,
  ): Promise<T> {
    const begun = this.begun(bounds);
    if (begun !== undefined) await begun;
    const consistency = isSerializable ? "eventual" : "linearizable";
    const { timeoutMs } = bounds;
    return await this.node.readWith(
      ({ readSource }) => serve(readSource),
      {
        consistency,
        timeoutMs,
      },
      ranges,
    );
  }
}

/** A no-op write. Forwarding it makes the leader initialize the store. */
const emptyTxn = toBinary(
  TxnRequestSchema,
  create(TxnRequestSchema, { failure: [{ request: { case: "requestTxn", value: {} } }] }),
);
const ownCall: UnaryRequest = {
  path: "/etcdserverpb.KV/Txn",
  caller: PROGRAM,
  authority: "",
  headers: { get: () => [] },
  greet: () => undefined,
  signal: new AbortController().signal,
  timeoutMs: undefined,
};

/** Builds the response to an applied write. A failure here must not look like a rejection. */
export async function finishResponse(answering: PendingResponse): Promise<Answer> {
  if (typeof answering !== "function") return answering;
  try {
    return await answering();
  } catch (cause) {
    if (!isEngineError(cause)) throw cause;
    const message = `the write was applied, but its results could not be read: ${cause.message}`;
    throw new EngineError("OUTCOME_UNKNOWN", message, { cause });
  }
}

/** The error for a write that was applied after the caller lost permission to read its results. */
export function readRevokedError(): EngineError {
  const message = "read permission for the keys was revoked during the write";
  return new EngineError("OUTCOME_UNKNOWN", message);
}
