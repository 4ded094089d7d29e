import { encodeKvWrite, Slab } from "@d-engine/codec";
import { EngineError, isEngineError } from "@d-engine/core";
import type { InParts, ReadSource, WriteOutcome } from "@d-engine/kv";
import {
  type CallPassing,
  type KvNode,
  type OwnAddress,
  PROGRAM,
  type SharedStreams,
  type UnaryRequest,
  type UserAccounts,
} from "@d-engine/node";
import { create, toBinary } from "@d-engine/proto";
import { TxnRequestSchema } from "@d-engine/proto/etcd";
import { refusal } from "./errors.js";
import { atLeader } from "./leader/at-leader.js";
import { etcdAnswer } from "./wire/etcd-pair.js";
import { Headers } from "./wire/header.js";
import { encodeKvAnswer, type KvAnswer } from "./wire/kv-answers.js";

export interface EtcdSetup {
  readonly node: KvNode;
  /** Where clients reach this node, by what the asking one dialed. */
  readonly ownAddress: OwnAddress;
  /** Whether its port, and that of all members, takes TLS only. */
  readonly isSecure: boolean;
  /** What its streams share with those of the node's own services. */
  readonly streams: SharedStreams;
  /** The way to the other members, for what only the leader can do. */
  readonly members: CallPassing;
  /** Passwords and tokens of the users. */
  readonly users: UserAccounts;
}

/** Of a call, what reads and writes are bounded by. */
export type Bounds = Pick<UnaryRequest, "timeoutMs"> & Requester;

/** The caller, and the headers that identify it to the leader. */
type Requester = Pick<UnaryRequest, "caller"> & Partial<Pick<UnaryRequest, "headers">>;

/** An answer, or what makes it in later turns, as it takes long. */
export type Answering = Uint8Array | (() => Promise<Uint8Array>);

/** A node as etcd's services see it: a store that has begun, and answers with headers. */
export class EtcdNode {
  readonly node: KvNode;
  readonly setup: EtcdSetup;
  readonly headers: Headers;
  readonly commands = new Slab();
  readonly #answers = new Slab();
  #beginning: Promise<unknown> | undefined;

  constructor(setup: EtcdSetup) {
    this.setup = setup;
    this.node = setup.node;
    this.headers = new Headers(setup.node.identity);
  }

  get answerBytesMax(): number {
    return this.setup.streams.watch.limits.answerBytesMax;
  }

  /** An encoded `ResponseHeader`. */
  header(revision: number = this.node.store.revision): Uint8Array {
    return this.headers.encode(revision, this.#term);
  }

  get #term(): number {
    return this.node.driver.leader.current?.term ?? 0;
  }

  /** The same for messages of the generated code. */
  headerMessage() {
    return {
      clusterId: this.headers.clusterId,
      memberId: BigInt(this.node.identity.nodeId),
      revision: BigInt(this.node.store.revision),
      raftTerm: BigInt(this.#term),
    };
  }

  answer(answer: KvAnswer): Uint8Array {
    const told = etcdAnswer(answer, this.node.store.leaseNames);
    return encodeKvAnswer(told, this.header(answer.revision), this.#answers);
  }

  /** An answer that is a header alone. */
  done(revision: number): Uint8Array {
    return this.headers.alone(revision, this.#term, this.#answers);
  }

  /**
   * Resolves when the store has a revision, as in etcd it always has; `undefined`: at once. The first
   * caller has it begin, on whichever member.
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

  /** Beginning is a write, so a caller that is about to be refused as unauthenticated must not cause it. */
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
   * Has a command applied; resolves with what `finish` makes of it in the turn in which that is done,
   * so that the store shows what the command has left and its newest events what it found. The node
   * owns the command from now on.
   */
  write<T>(
    command: Uint8Array,
    bounds: Bounds,
    finish: (outcome: WriteOutcome, store: ReadSource) => T,
  ): Promise<T> {
    if (command.length > requestBytesMax) return Promise.reject(refusal("requestTooLarge"));
    const { node } = this;
    const options = { caller: bounds.caller, timeoutMs: bounds.timeoutMs };
    const applied = (outcome: WriteOutcome): T => finish(outcome, node.store.readSource);
    if (!this.#mustBeginFor(bounds.caller)) return node.writeWith(command, applied, options);
    return this.#beginHere().then(() => node.writeWith(command, applied, options));
  }

  /** Does the parts one by one, with other work of the node in between. */
  async inTurns<Result>(parts: InParts<Result>): Promise<Result> {
    const { clock } = this.setup.streams.watch;
    for (;;) {
      const part = parts.next();
      if (part.done === true) return part.value;
      await new Promise<void>((resolve) => clock.defer(resolve));
    }
  }

  /** Calls `serve` when the state is as fresh as asked. */
  async read<T>(
    isSerializable: boolean,
    bounds: Bounds,
    serve: (store: ReadSource) => T,
  ): Promise<T> {
    const begun = this.begun(bounds);
    if (begun !== undefined) await begun;
    const consistency = isSerializable ? "eventual" : "linearizable";
    const { timeoutMs } = bounds;
    return await this.node.readWith(({ readSource }) => serve(readSource), {
      consistency,
      timeoutMs,
    });
  }
}

/** Does nothing, but as a write: so another member, asked for this, has the store begin. */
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

/** As in etcd. */
const requestBytesMax = 1.5 * 1024 * 1024;

/** The answer to a write that was applied: whatever fails now must not look like a refusal. */
export async function answeredLater(answering: Answering): Promise<Uint8Array> {
  if (answering instanceof Uint8Array) return answering;
  try {
    return await answering();
  } catch (cause) {
    if (!isEngineError(cause)) throw cause;
    const message = `the write was applied, but not what it has found could be read: ${cause.message}`;
    throw new EngineError("OUTCOME_UNKNOWN", message, { cause });
  }
}

/** The write was applied, but what it found may not be told to the caller any more. */
export function unseen(): EngineError {
  const message = "the right to read the keys was taken away while they were written";
  return new EngineError("OUTCOME_UNKNOWN", message);
}
