import { encodeWatchAnswer, encodeWatchAnswerHead, joinWatchAnswers } from "@d-engine/codec";
import { assertNever, type Clock, EngineError } from "@d-engine/core";
import { kvService } from "@d-engine/proto";
import type { LocalNode } from "../../kv-node/local-node.js";
import type { LocalWatch, WatchMessage, WatchSpec } from "../../watch/local-watch.js";
import { concernsWatch } from "../../watch/watch-errors.js";
import { decodeLastingRequest } from "../decode-request.js";
import type { StreamLimits } from "../limits.js";
import { sendPieces } from "../send-pieces.js";
import type { ServedCall, ServedStream, ServeStream } from "../served-call.js";
import type { StreamTurns } from "../stream-turns.js";
import type { UnreadAnswers } from "../unread-answers.js";
import { type EncodedEvents, EventEncoder } from "./event-encoder.js";
import { encodeCanceled, encodeCreated, encodeProgress } from "./watch-messages.js";
import { messageBytesMax, type Outgoing, PumpedWatch, WatchPump } from "./watch-pump.js";
import type { WatchQuota } from "./watch-quota.js";

/** What all watch streams of a node share. */
export interface WatchSetup {
  readonly node: LocalNode;
  readonly clock: Clock;
  readonly limits: StreamLimits;
  readonly quota: WatchQuota;
  readonly turns: StreamTurns;
  readonly answers: UnreadAnswers;
}

/** `d_engine.kv.v1.KvService.Watch`: many watches over one stream, on every role. */
export function kvWatch(setup: WatchSetup): ServeStream {
  const encoder = new EventEncoder(setup.clock);
  return (call) => new ManyWatches(call, setup, encoder);
}

/**
 * One stream. A client that does not read is not read from either, so that answers to its requests
 * are bounded too. One that closes its side keeps its watches, until the last of them has ended.
 */
class ManyWatches implements ServedStream {
  readonly encoder: EventEncoder;
  readonly #call: ServedCall;
  readonly #setup: WatchSetup;
  readonly #pump: WatchPump;
  readonly #watches = new Map<bigint, LocalWatch>();
  #inputEnded = false;

  constructor(call: ServedCall, setup: WatchSetup, encoder: EventEncoder) {
    this.#call = call;
    this.#setup = setup;
    this.encoder = encoder;
    this.#pump = new WatchPump({
      write: (bytes, sent) => call.send(bytes, sent),
      writePieces: (pieces, sent) => sendPieces(call, pieces, sent),
      turns: setup.turns,
      reader: setup.answers.open(() => call.drop()),
      unsentBytesMax: setup.limits.watchUnsentBytesMax,
      behind: (isBehind) => call.setPaused(isBehind),
    });
  }

  received(bytes: Uint8Array): void {
    const { request } = decodeLastingRequest(kvService.WatchStreamRequestSchema, bytes);
    switch (request.case) {
      case "create":
        this.#create(request.value);
        break;
      case "cancel":
        this.#cancel(request.value);
        break;
      case "progress":
        // Of one that has ended meanwhile the client learns by what is under way to it.
        this.#watches.get(request.value)?.requestProgress();
        break;
      case undefined: {
        const message = "the stream was sent a request of no kind that this version knows";
        throw new EngineError("INVALID_REQUEST", message);
      }
      default:
        assertNever(request);
    }
  }

  inputEnded(): void {
    this.#inputEnded = true;
    this.#endIfIdle();
  }

  closed(): void {
    this.#pump.stop();
    for (const [id, watch] of this.#watches) {
      this.#forget(id);
      watch.close();
    }
  }

  #create(wanted: kvService.WatchCreate): void {
    const { id } = wanted;
    if (id > Number.MAX_SAFE_INTEGER) {
      const message = `the id of a watch is at most 2^53 - 1, got ${id}: choose smaller ones`;
      throw new EngineError("INVALID_REQUEST", message);
    }
    if (this.#watches.has(id)) {
      const message = `the stream has a watch ${id} already: each needs an id of its own`;
      throw new EngineError("INVALID_REQUEST", message);
    }
    let watch: LocalWatch;
    try {
      const { node, quota } = this.#setup;
      const { caller, connection } = this.#call;
      watch = quota.open(connection, () => node.watch(specOf(wanted), { caller }));
    } catch (error) {
      if (!concernsWatch(error)) throw error;
      this.#pump.send(encodeCanceled(id, error));
      return;
    }
    this.#watches.set(id, watch);
    if (wanted.joined) this.#pump.join = joinWatchAnswers;
    this.#pump.send(encodeCreated(id, watch.revision));
    this.#pump.add(new KvWatch(id, watch, this));
  }

  #cancel(id: bigint): void {
    const watch = this.#watches.get(id);
    if (watch === undefined) return;
    this.#forget(id);
    watch.close();
    this.#pump.send(encodeCanceled(id, undefined));
    this.#endIfIdle();
  }

  /** Whether its client still wants this watch. */
  has(id: bigint, watch: LocalWatch): boolean {
    return this.#watches.get(id) === watch;
  }

  ended(id: bigint, error: unknown): void {
    if (!concernsWatch(error)) {
      this.#call.end(error);
      return;
    }
    this.#forget(id);
    this.#pump.send(encodeCanceled(id, error));
    this.#endIfIdle();
  }

  #forget(id: bigint): void {
    if (this.#watches.delete(id)) this.#setup.quota.leave(this.#call.connection);
  }

  #endIfIdle(): void {
    if (this.#inputEnded && this.#watches.size === 0) this.#call.end();
  }
}

/** One of the watches, as its client is told of it. */
class KvWatch extends PumpedWatch {
  readonly watch: LocalWatch;
  readonly #id: bigint;
  readonly #stream: ManyWatches;

  constructor(id: bigint, watch: LocalWatch, stream: ManyWatches) {
    super();
    this.#id = id;
    this.watch = watch;
    this.#stream = stream;
  }

  get isWanted(): boolean {
    return this.#stream.has(this.#id, this.watch);
  }

  encode(message: WatchMessage, later: (outgoing: Outgoing) => void): Outgoing | undefined {
    const { revision } = message;
    if (message.kind === "progress") {
      return { kind: "one", bytes: encodeProgress(this.#id, revision) };
    }
    const { encoder } = this.#stream;
    const encoded = encoder.encode(message.events, revision, (long) => later(this.#answer(long)));
    return encoded && this.#answer(encoded);
  }

  ended(error: unknown): void {
    this.#stream.ended(this.#id, error);
  }

  /** A large one is not copied behind the id: whoever has the same to tell sends the same bytes. */
  #answer(encoded: EncodedEvents): Outgoing {
    const { pieces, bytes } = encoded;
    const id = Number(this.#id);
    const [piece] = pieces;
    if (pieces.length === 1 && piece !== undefined && bytes <= messageBytesMax) {
      return { kind: "one", bytes: encodeWatchAnswer(id, piece) };
    }
    return { kind: "pieces", head: encodeWatchAnswerHead(id, bytes), shared: encoded };
  }
}

function specOf(wanted: kvService.WatchCreate): WatchSpec {
  const { key, rangeEnd, startRevision, prevKv, noPut, noDelete, progress } = wanted;
  // One beyond the numbers of the store is refused by the node, as every other wrong one.
  const start = Number(startRevision);
  return {
    key,
    rangeEnd,
    startRevision: start,
    prevKv,
    noPut,
    noDelete,
    progress,
    needsLeader: true,
  };
}
