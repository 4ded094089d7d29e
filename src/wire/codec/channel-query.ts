import { channelResponseSize, encodeChannelResponse, type HubResponse } from "./channel.ts";
import { writeBytes } from "./fields.ts";
import type { KvQuery, KvQueryResult } from "./kv-command.ts";
import { Slab } from "./slab.ts";
import { delimitedSize } from "./wire-type.ts";
import { Writer } from "./writer.ts";

/** The tag of both `Query.channel` and `QueryResult.channel`. */
export const CHANNEL_TAG = 0x2a;

/**
 * An encoded `ChannelRequest` as a query, or a `ChannelResponse` as its result. The public unions leave
 * this kind out, so that users' exhaustive switches keep compiling.
 */
type ChannelPayload =
  | { readonly kind: "channel"; readonly bytes: Uint8Array }
  /** Stays unencoded until there is capacity to send it, because many responses can share its events. */
  | { readonly kind: "channel"; readonly response: HubResponse };

export function asChannelPayload(bytes: Uint8Array): KvQuery & KvQueryResult {
  const payload: ChannelPayload = { kind: "channel", bytes };
  return payload as unknown as KvQuery & KvQueryResult;
}

export function asChannelResult(response: HubResponse): KvQueryResult {
  const payload: ChannelPayload = { kind: "channel", response };
  return payload as unknown as KvQueryResult;
}

/** Returns the size of what `channelPayloadIn` would return. */
export function channelPayloadSize(result: KvQueryResult | ChannelPayload): number | undefined {
  if (result.kind !== "channel") return undefined;
  return "bytes" in result ? result.bytes.length : channelResponseSize(result.response);
}

/** Returns the encoded request or response, or `undefined` for any other query or result. */
export function channelPayloadIn(
  carrier: KvQuery | KvQueryResult | ChannelPayload,
): Uint8Array | undefined {
  if (carrier.kind !== "channel") return undefined;
  return "bytes" in carrier ? carrier.bytes : encodeChannelResponse(carrier.response);
}

/** Whether a query, encoded or not, is a request of a channel. */
export function isChannelQuery(query: KvQuery | ChannelPayload | Uint8Array): boolean {
  return query instanceof Uint8Array ? query[0] === CHANNEL_TAG : query.kind === "channel";
}

const payloads = new Slab();

/** Encodes the `Query` or `QueryResult` around `bytes`. */
export function encodeChannelPayload(bytes: Uint8Array): Uint8Array {
  const writer = new Writer(payloads.take(delimitedSize(bytes.length)));
  writeBytes(writer, CHANNEL_TAG, bytes);
  return writer.bytes;
}
