import { EngineError } from "../../../../base/errors.ts";
import { assertNever } from "../../../../base/invariant.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import { sessionNumberOf } from "../../../../client/protocol/wire-errors.ts";
import {
  encodeSameEvents,
  encodeWatchAnswer,
  encodeWatchAnswerHead,
  joinWatchAnswers,
} from "../../../../wire/codec/watch-events-encoder.ts";
import { create, kvService, toBinary } from "../../../../wire/proto/index.ts";
import type { LocalNode } from "../../kv-node/local-node.ts";
import type { LocalWatch, WatchMessage, WatchSpec } from "../../watch/local-watch.ts";
import { concernsWatch } from "../../watch/watch-errors.ts";
import { decodeLastingRequest } from "../decode-request.ts";
import type { StreamLimits } from "../limits.ts";
import { sendPieces } from "../send-pieces.ts";
import type { ServedCall, ServedStream, ServeStream } from "../served-call.ts";
import type { StreamTurns } from "../stream-turns.ts";
import type { UnreadAnswers } from "../unread-answers.ts";
import { type EncodedEvents, EventEncoder } from "./event-encoder.ts";
import { messageBytesMax, type Outgoing, PumpedWatch, WatchPump } from "./watch-pump.ts";
import type { WatchQuota } from "./watch-quota.ts";

/** Dependencies shared by all watch streams of a node. */
export interface WatchSetup {
  readonly node: LocalNode;
  readonly clock: Clock;
  readonly limits: StreamLimits;
  readonly quota: WatchQuota;
  readonly turns: StreamTurns;
  readonly answers: UnreadAnswers;
}

/** Serves `d_engine.kv.v1.KvService.Watch` on a node in any role, with many watches per stream. */
export function kvWatch(setup: WatchSetup): ServeStream {
  const encoder = new EventEncoder(setup.clock);
  return (call) => new ManyWatches(call, setup, encoder);
}

/**
 * One watch stream. While the client is not reading responses, the node stops reading its requests,
 * which bounds the number of pending responses. After a half-close, the stream stays open until its
 * last watch ends.
 */
class ManyWatches implements ServedStream {
  readonly encoder: EventEncoder;
  readonly #call: ServedCall;
  readonly #setup: WatchSetup;
  readonly #pump: WatchPump;
  readonly #watches = new Map<bigint, KvWatch>();
  #inputEnded = false;
  #isDeduplicated = false;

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
        // If the watch has ended, its cancellation message is already on the way to the client.
        this.#watches.get(request.value)?.watch.requestProgress();
        break;
      case undefined: {
        const message =
          "the watch stream received a request type that this version does not support";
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
    for (const [id, { watch }] of this.#watches) {
      this.#forget(id);
      watch.close();
    }
  }

  #create(wanted: kvService.WatchCreate): void {
    const { id } = wanted;
    if (id > Number.MAX_SAFE_INTEGER) {
      const message = `watch id must be at most 2^53 - 1, got ${id}`;
      throw new EngineError("INVALID_REQUEST", message);
    }
    if (this.#watches.has(id)) {
      const message = `watch id ${id} is already in use on this stream`;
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
    const pumped = new KvWatch(id, watch, this);
    this.#watches.set(id, pumped);
    if (wanted.joined) this.#pump.join = joinWatchAnswers;
    if (wanted.joined && wanted.deduplicated) this.#isDeduplicated = true;
    this.#pump.send(encodeCreated(id, watch.revision));
    this.#pump.add(pumped);
  }

  #cancel(id: bigint): void {
    const watch = this.#watches.get(id)?.watch;
    if (watch === undefined) return;
    this.#forget(id);
    watch.close();
    this.#pump.send(encodeCanceled(id, undefined));
    this.#endIfIdle();
  }

  /** See `WatchPump.refersTo`. */
  refersTo(events: EncodedEvents): boolean {
    return this.#isDeduplicated && this.#pump.refersTo(events);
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
    const pumped = this.#watches.get(id);
    if (pumped === undefined) return;
    pumped.isWanted = false;
    this.#watches.delete(id);
    this.#setup.quota.leave(this.#call.connection);
  }

  #endIfIdle(): void {
    if (this.#inputEnded && this.#watches.size === 0) this.#call.end();
  }
}

/** Encodes the messages of one watch on a `KvService.Watch` stream. */
class KvWatch extends PumpedWatch {
  readonly watch: LocalWatch;
  isWanted = true;
  readonly #id: bigint;
  /** The id as a number, because converting it for each response would be slow. */
  readonly #number: number;
  readonly #stream: ManyWatches;

  constructor(id: bigint, watch: LocalWatch, stream: ManyWatches) {
    super();
    this.#id = id;
    this.#number = Number(id);
    this.watch = watch;
    this.#stream = stream;
  }

  encode(message: WatchMessage, later: (outgoing: Outgoing) => void): Outgoing | undefined {
    const { revision } = message;
    if (message.kind === "progress") {
      return { kind: "one", bytes: encodeProgress(this.#id, revision) };
    }
    const { encoder } = this.#stream;
    const encoded = encoder.encode(message.events, revision, (long) => later(this.#answer(long)));
    if (encoded === undefined) return undefined;
    // A response that is returned here is batched immediately, unlike one that is passed to `later`.
    if (!this.#stream.refersTo(encoded)) return this.#answer(encoded);
    return { kind: "one", bytes: encodeSameEvents(this.#number) };
  }

  ended(error: unknown): void {
    this.#stream.ended(this.#id, error);
  }

  /** Prefixes the events with the watch id. A large payload is shared instead of copied. */
  #answer(encoded: EncodedEvents): Outgoing {
    const { pieces, bytes } = encoded;
    const id = this.#number;
    const [piece] = pieces;
    if (pieces.length === 1 && piece !== undefined && bytes <= messageBytesMax) {
      return { kind: "one", bytes: encodeWatchAnswer(id, piece), events: encoded };
    }
    return { kind: "pieces", head: encodeWatchAnswerHead(id, bytes), shared: encoded };
  }
}

function specOf(wanted: kvService.WatchCreate): WatchSpec {
  const { key, rangeEnd, startRevision, prevKv, noPut, noDelete, progress } = wanted;
  // The node rejects a revision outside the safe integer range, like any other invalid one.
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

type Response = kvService.WatchStreamResponse["response"];

/** Encodes the `KvService.Watch` response that confirms the creation of watch `id`. */
function encodeCreated(id: bigint, revision: number): Uint8Array {
  const value = create(kvService.WatchCreatedSchema, { revision: BigInt(revision) });
  return encode(id, { case: "created", value });
}

function encodeProgress(id: bigint, revision: number): Uint8Array {
  return encode(id, { case: "progress", value: BigInt(revision) });
}

/** `error` is `undefined` if the client canceled the watch itself. */
function encodeCanceled(id: bigint, error: EngineError | undefined): Uint8Array {
  const { code, message, oldestRevision } = error ?? {};
  const value = create(kvService.WatchCanceledSchema, {
    code: code === undefined ? 0 : sessionNumberOf(code),
    message: message ?? "",
    compactRevision: BigInt(oldestRevision ?? 0),
  });
  return encode(id, { case: "canceled", value });
}

function encode(id: bigint, response: Response): Uint8Array {
  const message = create(kvService.WatchStreamResponseSchema, { id, response });
  return toBinary(kvService.WatchStreamResponseSchema, message);
}
