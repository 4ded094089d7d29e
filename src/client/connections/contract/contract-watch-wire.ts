import { EngineError } from "../../../base/errors.ts";
import { client, create, fromBinary, toBinary } from "../../../wire/proto/index.ts";
import { afterPrefix } from "../../api/key-selection.ts";
import type { KeyRecord, WatchEvent } from "../../api/watch-types.ts";
import type { WatchInput } from "../../protocol/watch-messages.ts";
import { safeNumber } from "../../protocol/wire-messages.ts";
import { unreported } from "./unreported.ts";

type Creation = WatchInput & { readonly kind: "create" };

/** A decoded message from the upstream d-engine `Watch` RPC. */
export type ContractEvent =
  | { readonly kind: "event"; readonly event: WatchEvent }
  /** A heartbeat. Its revision is not a reliable progress marker. */
  | { readonly kind: "alive" }
  /** The server dropped events and will send no more. */
  | { readonly kind: "lost" };

/**
 * Returns `undefined` unless the range is a key or prefix, as the upstream d-engine API requires.
 */
export function encodeWatchRequest(creation: Creation): Uint8Array | undefined {
  const { rangeEnd, previous } = creation;
  let { key } = creation;
  if (rangeEnd !== undefined) {
    const isAll = rangeEnd.length === 0 && key.length === 1 && key[0] === 0;
    if (isAll) key = new Uint8Array(0);
    else if (Buffer.compare(afterPrefix(key), rangeEnd) !== 0) return undefined;
  }
  const schema = client.WatchRequestSchema;
  return toBinary(
    schema,
    create(schema, { key, prefix: rangeEnd !== undefined, prevKv: previous }),
  );
}

/** Throws `INVALID_RESPONSE` for a malformed message. */
export function decodeWatchResponse(body: Uint8Array, previous: boolean): ContractEvent {
  const { key, value, eventType, error, revision: sent, prevValue } = decode(body);
  const { PUT, DELETE, PROGRESS } = client.WatchEventType;
  if (error !== 0) return { kind: "lost" };
  if (eventType === PROGRESS) return { kind: "alive" };
  if (eventType !== PUT && eventType !== DELETE) return { kind: "lost" };
  const revision = safeNumber(sent, "revision");
  // On the wire, a missing previous key looks the same as an empty value.
  const before = previous && prevValue.length > 0 ? recordOf(key, prevValue) : undefined;
  const event: WatchEvent =
    eventType === PUT
      ? { kind: "put", revision, record: recordOf(key, value, revision), previous: before }
      : { kind: "delete", revision, key: new Uint8Array(key), previous: before };
  return { kind: "event", event };
}

function recordOf(key: Uint8Array, value: Uint8Array, modRevision?: number): KeyRecord {
  return {
    // Copy the bytes, because views would retain the whole message.
    key: new Uint8Array(key),
    value: new Uint8Array(value),
    createRevision: unreported(),
    modRevision: modRevision ?? unreported(),
    version: unreported(),
    lease: 0,
  };
}

function decode(body: Uint8Array): client.WatchResponse {
  try {
    return fromBinary(client.WatchResponseSchema, body);
  } catch (cause) {
    const message = `cannot decode a watch event (${body.length} bytes)`;
    throw new EngineError("INVALID_RESPONSE", message, { cause });
  }
}
