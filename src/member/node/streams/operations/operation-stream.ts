import { EngineError } from "../../../../base/errors.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import { CodecError } from "../../../../wire/codec/codec-error.ts";
import { LimitError } from "../../../../wire/codec/request-limits.ts";
import type { DecodedSessionOperation } from "../../../../wire/codec/session-message.ts";
import {
  type DecodedSessionRequest,
  decodeSessionRequestWithin,
  type SessionLongRead,
} from "../../../../wire/codec/session-request-decoder.ts";
import { encodeSessionResponse } from "../../../../wire/codec/session-response-encoder.ts";
import { Slab } from "../../../../wire/codec/slab.ts";
import { Fifo } from "../../driver/fifo.ts";
import type { LocalNode } from "../../kv-node/local-node.ts";
import type { StreamLimits } from "../limits.ts";
import {
  type BugListener,
  type ServedCall,
  type ServedStream,
  type ServeStream,
  StatusError,
} from "../served-call.ts";
import { type AnswerReader, UnreadAnswers } from "../unread-answers.ts";
import { NodeOperations } from "./node-operations.ts";
import { Outbox } from "./outbox.ts";

export interface OperationStreamSetup {
  readonly node: LocalNode;
  readonly limits: StreamLimits;
  readonly clock: Clock;
  readonly onBug: BugListener;
  /** @defaultValue a tracker for these streams only */
  readonly answers?: UnreadAnswers | undefined;
}

/** Maximum number of keys and operations processed per event-loop iteration. */
const turnCostMax = 16_384;
/** Time limit per event-loop iteration. Transactions can reach it before the count limit. */
const turnMsMax = 10;
/** Work between clock reads. Reading the clock for every operation would slow down puts. */
const clockEveryCost = 64;

type Operation = DecodedSessionOperation | SessionLongRead;

/**
 * One client's operation stream, which is unrelated to exactly-once sessions. The operations in a
 * message start in order and, time permitting, in one event-loop iteration, so that their writes
 * form one Raft proposal. Results are sent as they become ready.
 *
 * If a client exceeds the advertised limit on pending operations or bytes, the stream is ended. If
 * the client stops consuming results, the node stops receiving its requests and defers its reads. A
 * malformed or invalid message has no effect and ends the stream.
 */
class OperationStream implements ServedStream {
  readonly #setup: OperationStreamSetup;
  readonly #call: ServedCall;
  readonly #outbox: Outbox;
  readonly #operations: NodeOperations;
  readonly #reader: AnswerReader;
  readonly #slab = new Slab();
  /** Size of each pending operation, by id. */
  readonly #unanswered = new Map<number, number>();
  readonly #todo = new Fifo<Operation>();
  #unansweredBytes = 0;
  #behind = false;
  #draining = false;
  #inputEnded = false;
  #over = false;
  readonly #runTurn = (): void => this.#guard(() => this.#run());

  /** The caller's permissions are checked again for each operation. */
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

  /** Sends the hello with the flow-control limits. Throws `CLOSED` if the node is not serving. */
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

  /** Called when the client half-closes. The stream ends after the last result. */
  inputEnded(): void {
    this.#inputEnded = true;
    this.#endIfDone();
  }

  /** Finishes the operations already started and rejects new ones. */
  drain(): void {
    this.#draining = true;
    this.#operations.endWaits();
    this.#outbox.drain();
  }

  /** Cancels all operations and drops their results. */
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
      // Allow a full window of operations plus a cancellation for each.
      return decodeSessionRequestWithin(bytes, this.#slab, 2 * sessionOperationsMax);
    } catch (error) {
      const isOverWindow = error instanceof LimitError && error.what === "operations";
      throw isOverWindow ? tooManyOperations(sessionOperationsMax) : error;
    }
  }

  /** Registers the operations as pending. Throws before any of them starts if one is invalid. */
  #admit({ operations, sizes }: DecodedSessionRequest<Operation>): void {
    const { sessionOperationsMax, sessionBytesMax } = this.#setup.limits;
    operations.forEach((operation, at) => {
      if (operation.kind === "cancel") return;
      const { id } = operation;
      if (id < 1) throw invalid("an operation has no id");
      if (this.#unanswered.has(id)) throw invalid(`operation id ${id} is already in use`);
      const bytes = sizes[at] as number;
      this.#unanswered.set(id, bytes);
      this.#unansweredBytes += bytes;
    });
    if (this.#unanswered.size > sessionOperationsMax) throw tooManyOperations(sessionOperationsMax);
    if (this.#unansweredBytes > sessionBytesMax) {
      throw exceeded(`${sessionBytesMax} bytes of operations (operation_bytes_max)`);
    }
  }

  /** Starts admitted operations, and continues in the next iteration if that takes too long. */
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
  return new StatusError("INVALID_ARGUMENT", `invalid session request: ${what}`);
}

function tooManyOperations(max: number): StatusError {
  return exceeded(`${max} operations (operations_max)`);
}

function exceeded(bound: string): StatusError {
  return new StatusError(
    "RESOURCE_EXHAUSTED",
    `pending operations exceed the announced window of ${bound}; wait for results before sending more`,
  );
}

/** Serves `SessionService.Session`, which multiplexes many operations over one stream. */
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
