import {
  CodecError,
  type DecodedSessionOperation,
  type DecodedSessionRequest,
  decodeSessionRequestWithin,
  encodeSessionResponse,
  LimitError,
  type SessionLongRead,
  Slab,
} from "@d-engine/codec";
import { type Clock, EngineError } from "@d-engine/core";
import { Fifo } from "../../driver/fifo.js";
import type { LocalNode } from "../../kv-node/local-node.js";
import type { StreamLimits } from "../limits.js";
import {
  type BugListener,
  type ServedCall,
  type ServedStream,
  type ServeStream,
  StatusError,
} from "../served-call.js";
import { type AnswerReader, UnreadAnswers } from "../unread-answers.js";
import { NodeOperations } from "./node-operations.js";
import { Outbox } from "./outbox.js";

export interface OperationStreamSetup {
  readonly node: LocalNode;
  readonly limits: StreamLimits;
  readonly clock: Clock;
  readonly onBug: BugListener;
  /** @defaultValue counts those of these streams alone */
  readonly answers?: UnreadAnswers | undefined;
}

/** Keys and operations that are looked at within one turn of the event loop. */
const turnCostMax = 16_384;
/** Costly operations, such as transactions or refused ones, end a turn by time before that. */
const turnMsMax = 10;
/** Cost between two reads of the clock, which would slow plain puts down if it were read for each. */
const clockEveryCost = 64;

type Operation = DecodedSessionOperation | SessionLongRead;

/**
 * One client's stream of operations; no session, in which writes happen exactly once. The operations of a message go to the node within one turn if time allows,
 * in their order, so that their writes form one proposal; answers leave as they come.
 *
 * Bounds: what is unanswered is limited in number and bytes by the announced window, and a client
 * that exceeds it loses the stream. One that does not read its answers is not read from, and its reads
 * wait to be served (scenario 88). A message that cannot be read, or breaks a rule, has no effect and
 * ends the stream (scenario 78).
 */
class OperationStream implements ServedStream {
  readonly #setup: OperationStreamSetup;
  readonly #call: ServedCall;
  readonly #outbox: Outbox;
  readonly #operations: NodeOperations;
  readonly #reader: AnswerReader;
  readonly #slab = new Slab();
  /** Bytes of each unanswered operation, by id. */
  readonly #unanswered = new Map<number, number>();
  readonly #todo = new Fifo<Operation>();
  #unansweredBytes = 0;
  #behind = false;
  #draining = false;
  #inputEnded = false;
  #over = false;
  readonly #runTurn = (): void => this.#guard(() => this.#run());

  /** Each operation is looked at by what the caller may do then. */
  constructor(call: ServedCall, setup: OperationStreamSetup, answers: UnreadAnswers) {
    const { limits, clock } = setup;
    this.#setup = setup;
    this.#call = call;
    this.#reader = answers.open(() => call.drop());
    this.#outbox = new Outbox({
      clock,
      unsentBytesMax: limits.sessionUnsentBytesMax,
      write: (bytes, taken) => call.send(bytes, taken),
      unanswered: () => this.#unanswered.size,
      answered: (id) => this.#answered(id),
      changed: () => {
        this.#reader.unread(this.#outbox.unreadBytes);
        this.#operations.serveWaiting();
      },
      behind: (isBehind) => {
        this.#behind = isBehind;
        this.#pace();
      },
    });
    this.#operations = new NodeOperations({
      ...setup,
      answers,
      caller: call.caller,
      sink: this.#outbox,
      onBug: (error) => setup.onBug(error, call.path),
    });
  }

  /** Says hello and what may be unanswered. Throws `CLOSED` when the node does not serve. */
  greet(): void {
    const { node, limits } = this.#setup;
    const greeting = encodeSessionResponse({
      hello: { nodeId: node.status().nodeId },
      window: {
        operationsMax: limits.sessionOperationsMax,
        operationBytesMax: limits.sessionBytesMax,
        messageBytesMax: limits.requestBytesMax,
      },
      results: [],
    });
    this.#call.send(greeting);
  }

  /** Takes one `SessionRequest`. */
  received(bytes: Uint8Array): void {
    if (this.#over) return;
    this.#guard(() => {
      const request = this.#decode(bytes);
      this.#admit(request);
      for (const operation of request.operations) this.#todo.push(operation);
      if (request.ping !== undefined) this.#outbox.pong(request.ping);
      this.#run();
    });
  }

  /** The client has sent its last message: the stream ends with the last answer. */
  inputEnded(): void {
    this.#inputEnded = true;
    this.#endIfDone();
  }

  /** Finishes what was taken in and refuses what still comes. */
  drain(): void {
    this.#draining = true;
    this.#outbox.drain();
  }

  /** Drops everything: nobody is there to be answered. */
  closed(): void {
    this.#over = true;
    this.#outbox.close();
    this.#todo.retain(() => false);
    this.#operations.cancelAll();
    this.#unanswered.clear();
    this.#reader.close();
  }

  #guard(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#call.end(statusOf(error));
    }
  }

  #decode(bytes: Uint8Array): DecodedSessionRequest<Operation> {
    const { sessionOperationsMax } = this.#setup.limits;
    try {
      // A full window of operations, and a cancel for each.
      return decodeSessionRequestWithin(bytes, this.#slab, 2 * sessionOperationsMax);
    } catch (error) {
      const isOverWindow = error instanceof LimitError && error.what === "operations";
      throw isOverWindow ? tooManyOperations(sessionOperationsMax) : error;
    }
  }

  /** Counts the operations in. Throws before anything is begun if one of them breaks a rule. */
  #admit({ operations, sizes }: DecodedSessionRequest<Operation>): void {
    const { sessionOperationsMax, sessionBytesMax } = this.#setup.limits;
    operations.forEach((operation, at) => {
      if (operation.kind === "cancel") return;
      const { id } = operation;
      if (id < 1) throw invalid("an operation has no id");
      if (this.#unanswered.has(id)) throw invalid(`operation ${id} is unanswered and comes again`);
      const bytes = sizes[at] as number;
      this.#unanswered.set(id, bytes);
      this.#unansweredBytes += bytes;
    });
    if (this.#unanswered.size > sessionOperationsMax) throw tooManyOperations(sessionOperationsMax);
    if (this.#unansweredBytes > sessionBytesMax) {
      throw exceeded(`${sessionBytesMax} bytes of operations (operation_bytes_max)`);
    }
  }

  /** Starts what was admitted; a turn that would take too long is continued in the next one. */
  #run(): void {
    const { clock } = this.#setup;
    const nowMs = clock.nowMs();
    let cost = 0;
    let untimedCost = 0;
    while (cost < turnCostMax) {
      const operation = this.#todo.shift();
      if (operation === undefined) break;
      const keys = keyCountOf(operation);
      cost += 1 + keys;
      this.#start(operation, nowMs);
      untimedCost += 1 + (operation.kind === "write" ? operation.command.length >>> 8 : keys);
      if (untimedCost < clockEveryCost) continue;
      untimedCost = 0;
      if (clock.nowMs() - nowMs >= turnMsMax) break;
    }
    if (this.#todo.length > 0) clock.defer(this.#runTurn);
    this.#pace();
  }

  #start(operation: Operation, nowMs: number): void {
    if (operation.kind === "cancel") {
      this.#operations.cancel(operation.target);
    } else if (this.#draining) {
      const error = new EngineError("CLOSED", "this node is shutting down; use another node");
      this.#operations.fail(operation.id, error, operation.kind === "write" ? "write" : "read");
    } else {
      this.#operations.start(operation, nowMs);
    }
  }

  #pace(): void {
    this.#call.setPaused(this.#behind || this.#todo.length > 0);
  }

  #answered(id: number): void {
    this.#unansweredBytes -= this.#unanswered.get(id) ?? 0;
    this.#unanswered.delete(id);
    this.#endIfDone();
  }

  #endIfDone(): void {
    if (!this.#inputEnded || this.#over) return;
    if (this.#unanswered.size > 0 || !this.#outbox.isEmpty) return;
    this.#call.end();
  }
}

function keyCountOf(operation: Operation): number {
  if (operation.kind === "read") return operation.keys.length;
  return operation.kind === "longRead" ? operation.keyCount : 0;
}

function statusOf(error: unknown): unknown {
  return error instanceof CodecError ? invalid(error.message) : error;
}

function invalid(what: string): StatusError {
  return new StatusError("INVALID_ARGUMENT", `not a session request: ${what}`);
}

function tooManyOperations(max: number): StatusError {
  return exceeded(`${max} operations (operations_max)`);
}

function exceeded(bound: string): StatusError {
  return new StatusError(
    "RESOURCE_EXHAUSTED",
    `more is unanswered than the announced window of ${bound}; await answers before sending more`,
  );
}

/** `SessionService.Session`, as the wire calls it: many operations over one stream. */
export function serveOperations(setup: OperationStreamSetup): ServeStream {
  const { clock, limits } = setup;
  const { answers = new UnreadAnswers({ clock, bytesMax: limits.unreadBytesMax }) } = setup;
  return (call) => {
    const stream = new OperationStream(call, setup, answers);
    stream.greet();
    call.hurry?.();
    return stream;
  };
}
