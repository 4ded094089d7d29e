import type { KvEvent } from "../../../../store/kv/history/kv-event.ts";
import { recordValue } from "../../../../store/kv/records/record.ts";
import { stringToKey } from "../../../../wire/codec/key-string.ts";
import { client, create, toBinary, error as wire } from "../../../../wire/proto/index.ts";
import type { LocalWatch, WatchMessage } from "../../watch/local-watch.ts";
import { concernsWatch } from "../../watch/watch-errors.ts";
import { prefixSpan } from "../../watch/watch-span.ts";
import { decodeLastingRequest } from "../decode-request.ts";
import { afterRequest } from "../one-request.ts";
import { sendPieces } from "../send-pieces.ts";
import type { ServedCall, ServeStream } from "../served-call.ts";
import { type Outgoing, PumpedWatch, WatchPump } from "./watch-pump.ts";
import type { WatchSetup } from "./watch-stream.ts";

/**
 * Serves the Rust d-engine's `Watch` RPC on a node in any role. Sends live events, one per message,
 * and progress notifications while idle. A watch that loses events ends with a CANCELED event,
 * followed by status OK.
 */
export function contractWatch(setup: WatchSetup): ServeStream {
  const { node, limits, quota, turns, answers } = setup;
  return afterRequest((bytes, call) => {
    node.auth.checkUser(call.caller);
    const { key, prefix, prevKv } = decodeLastingRequest(client.WatchRequestSchema, bytes);
    const span = prefix ? prefixSpan(key) : { key, rangeEnd: undefined };
    const spec = { ...span, prevKv, progress: true, needsLeader: true };
    const { caller, connection } = call;
    const watch = quota.open(connection, () => node.watch(spec, { caller }));
    const pump = new WatchPump({
      write: (message, sent) => call.send(message, sent),
      writePieces: (pieces, sent) => sendPieces(call, pieces, sent),
      unsentBytesMax: limits.watchUnsentBytesMax,
      // The caller sends no further requests, so there is nothing to pause.
      behind: () => undefined,
      turns,
      reader: answers.open(() => call.drop()),
    });
    pump.add(new OnlyWatch(watch, pump, call));
    return () => {
      pump.stop();
      watch.close();
      quota.leave(connection);
    };
  });
}

class OnlyWatch extends PumpedWatch {
  readonly watch: LocalWatch;
  readonly isWanted = true;
  readonly #pump: WatchPump;
  readonly #call: ServedCall;
  #reached: number;

  constructor(watch: LocalWatch, pump: WatchPump, call: ServedCall) {
    super();
    this.watch = watch;
    this.#pump = pump;
    this.#call = call;
    this.#reached = watch.revision;
  }

  encode(message: WatchMessage): Outgoing {
    this.#reached = message.revision;
    if (message.kind === "events") return { kind: "many", messages: encodedEvents(message.events) };
    const progress = create(client.WatchResponseSchema, {
      eventType: client.WatchEventType.PROGRESS,
      revision: BigInt(message.revision),
    });
    return { kind: "one", bytes: toBinary(client.WatchResponseSchema, progress) };
  }

  ended(error: unknown): void {
    // A CANCELED event cannot express a permission error, and retrying would not help.
    if (!concernsWatch(error) || error.code === "PERMISSION_DENIED") {
      this.#call.end(error);
      return;
    }
    this.#pump.send(canceled(this.#reached));
    this.#call.end();
  }
}

/** Encodes lazily, because all messages of a large revision together could exhaust memory. */
function* encodedEvents(events: readonly KvEvent[]): Generator<Uint8Array, undefined> {
  for (const event of events) yield encodedEvent(event);
}

function encodedEvent({ revision, key, record, previous }: KvEvent): Uint8Array {
  const { PUT, DELETE } = client.WatchEventType;
  const response = create(client.WatchResponseSchema, {
    key: stringToKey(key),
    eventType: record === undefined ? DELETE : PUT,
    revision: BigInt(revision),
    ...(record === undefined ? {} : { value: recordValue(record) }),
    ...(previous === undefined ? {} : { prevValue: recordValue(previous) }),
  });
  return toBinary(client.WatchResponseSchema, response);
}

/**
 * The Rust d-engine's protocol has one code for lost events, whether the reader was slow or the
 * history was compacted. Either way, the client must read and watch again.
 */
function canceled(revision: number): Uint8Array {
  const response = create(client.WatchResponseSchema, {
    eventType: client.WatchEventType.CANCELED,
    error: wire.ErrorCode.WATCH_BUFFER_OVERFLOW,
    revision: BigInt(revision),
  });
  return toBinary(client.WatchResponseSchema, response);
}
