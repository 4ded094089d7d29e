/** The messages of `d_engine/kv/v1/channel.proto`, which describes the protocol. */
import { flagSize, writeBytes, writeFlag, writeHeader } from "./fields.ts";
import { Reader } from "./reader.ts";
import { Slab } from "./slab.ts";
import { bytesToUtf8, utf8Size, writeUtf8 } from "./utf8.ts";
import { delimitedSize, uintFieldSize, varintSize } from "./wire-type.ts";
import { Writer } from "./writer.ts";

export const CHANNEL_NAME_BYTES_MAX = 1_024;
export const CHANNEL_VALUE_BYTES_MAX = 1024 * 1024;
/** The most messages, subscriptions or ids in one request. */
export const CHANNEL_BATCH_MAX = 1_000;

const eventTags = { subscribed: 0x10, denied: 0x18, full: 0x20 } as const;
const actions = ["open", "publish", "change", "receive"] as const;

export interface ChannelMessage {
  name: string;
  value: Uint8Array;
  isJson: boolean;
  publisher: number;
  sequence: number;
  isRepeat: boolean;
}

export interface ChannelSubscription {
  id: number;
  name: string;
  isPrefix: boolean;
}

export interface ChannelRequest {
  action: (typeof actions)[number];
  link: number;
  sequence: number;
  messages: ChannelMessage[];
  subscribe: ChannelSubscription[];
  unsubscribe: number[];
  waitMs: number;
}

export type LinkEvent =
  | { readonly kind: "message"; readonly message: ChannelMessage }
  | { readonly kind: keyof typeof eventTags; readonly id: number };

export interface ChannelResponse<Event = LinkEvent> {
  link: number;
  reached: number[];
  denied: number[];
  events: Event[];
}

const none: readonly never[] = [];
/** For requests and responses. An event may be kept for long, so it must not retain a chunk. */
const shortLived = new Slab();
const noBytes = new Uint8Array(0);

export function encodeChannelRequest(
  request: Pick<ChannelRequest, "action" | "link"> & Partial<ChannelRequest>,
): Uint8Array {
  const { link, sequence = 0, waitMs = 0 } = request;
  const { messages = none, subscribe = none, unsubscribe = none } = request;
  const action = actions.indexOf(request.action);
  let size = uintFieldSize(action) + uintFieldSize(link);
  size += uintFieldSize(sequence) + uintFieldSize(waitMs) + numbersSize(unsubscribe);
  for (const message of messages) size += delimitedSize(messageSize(message));
  for (const one of subscribe) size += delimitedSize(subscriptionSize(one));
  const writer = new Writer(shortLived.take(size));
  writer.uint64Field(0x08, action, "ChannelRequest.action");
  writer.uint64Field(0x10, link, "ChannelRequest.link");
  writer.uint64Field(0x18, sequence, "ChannelRequest.sequence");
  for (const message of messages) writeMessage(writer, 0x22, message, messageSize(message));
  for (const one of subscribe) {
    writeHeader(writer, 0x2a, subscriptionSize(one));
    writer.uint64Field(0x08, one.id, "ChannelSubscription.id");
    writeName(writer, 0x12, one.name);
    writeFlag(writer, 0x18, one.isPrefix);
  }
  for (const id of unsubscribe) writer.tagged(0x30, id);
  writer.uint64Field(0x38, waitMs, "ChannelRequest.wait_ms");
  return writer.bytes;
}

/** Values are views of `bytes`. Throws `CodecError` if the request is malformed or over a limit. */
export function decodeChannelRequest(bytes: Uint8Array): ChannelRequest {
  const reader = new Reader(bytes);
  reader.limitFields(16 * CHANNEL_BATCH_MAX);
  const request: ChannelRequest = {
    action: "open",
    link: 0,
    sequence: 0,
    messages: [],
    subscribe: [],
    unsubscribe: [],
    waitMs: 0,
  };
  while (reader.hasMore()) {
    const tag = reader.tag("ChannelRequest");
    if (tag === 0x08) {
      const field = "ChannelRequest.action";
      request.action = actions[reader.uint64(field)] ?? reader.fail(field, "unknown action");
    } else if (tag === 0x10) request.link = reader.uint64("ChannelRequest.link");
    else if (tag === 0x18) request.sequence = reader.uint64("ChannelRequest.sequence");
    else if (tag === 0x22) request.messages.push(readMessage(reader));
    else if (tag === 0x2a) request.subscribe.push(readSubscription(reader));
    else if (tag === 0x30) request.unsubscribe.push(reader.uint64("ChannelRequest.unsubscribe"));
    else if (tag === 0x38) request.waitMs = reader.uint64("ChannelRequest.wait_ms");
    else reader.skipUnknown("ChannelRequest", tag, tag >>> 3 <= 7);
  }
  const { messages, subscribe, unsubscribe } = request;
  if (Math.max(messages.length, subscribe.length, unsubscribe.length) > CHANNEL_BATCH_MAX)
    reader.fail("ChannelRequest", `a list has more than ${CHANNEL_BATCH_MAX} items`);
  return request;
}

/** Encodes one item of `ChannelResponse.events`, with its tag, so that many responses can share it. */
export function encodeLinkEvent(event: LinkEvent): Uint8Array {
  const inner = event.kind === "message" ? messageSize(event.message) : 0;
  const size = event.kind === "message" ? delimitedSize(inner) : 1 + varintSize(event.id);
  const writer = new Writer(new Uint8Array(delimitedSize(size)));
  writeHeader(writer, 0x22, size);
  if (event.kind === "message") writeMessage(writer, 0x0a, event.message, inner);
  else writer.tagged(eventTags[event.kind], event.id);
  return writer.bytes;
}

/** `events` come from `encodeLinkEvent`. */
export type HubResponse = Pick<ChannelResponse, "link"> & Partial<ChannelResponse<Uint8Array>>;

export function channelResponseSize(response: HubResponse): number {
  const { link, reached = none, denied = none, events = none } = response;
  let size = uintFieldSize(link) + numbersSize(reached) + numbersSize(denied);
  for (const event of events) size += event.length;
  return size;
}

export function encodeChannelResponse(response: HubResponse): Uint8Array {
  const { link, reached = none, denied = none, events = none } = response;
  const writer = new Writer(shortLived.take(channelResponseSize(response)));
  writer.uint64Field(0x08, link, "ChannelResponse.link");
  for (const count of reached) writer.tagged(0x10, count);
  for (const index of denied) writer.tagged(0x18, index);
  for (const event of events) writer.raw(event);
  return writer.bytes;
}

/** Values are views of `bytes`. Throws `CodecError` if the response is malformed. */
export function decodeChannelResponse(bytes: Uint8Array): ChannelResponse {
  const reader = new Reader(bytes);
  const response: ChannelResponse = { link: 0, reached: [], denied: [], events: [] };
  while (reader.hasMore()) {
    const tag = reader.tag("ChannelResponse");
    if (tag === 0x08) response.link = reader.uint64("ChannelResponse.link");
    else if (tag === 0x10) response.reached.push(reader.uint64("ChannelResponse.reached"));
    else if (tag === 0x18) response.denied.push(reader.uint64("ChannelResponse.denied"));
    else if (tag === 0x22) response.events.push(readEvent(reader));
    else reader.skipUnknown("ChannelResponse", tag, tag >>> 3 <= 4);
  }
  return response;
}

function numbersSize(numbers: readonly number[]): number {
  let size = numbers.length;
  for (const number of numbers) size += varintSize(number);
  return size;
}

function nameSize(name: string): number {
  return delimitedSize(utf8Size(name, "name"));
}

function writeName(writer: Writer, tag: number, name: string): void {
  const size = utf8Size(name, "name");
  writeHeader(writer, tag, size);
  writeUtf8(writer.bytes, writer.position, name);
  writer.position += size;
}

function subscriptionSize({ id, name, isPrefix }: ChannelSubscription): number {
  return uintFieldSize(id) + nameSize(name) + flagSize(isPrefix);
}

function messageSize(message: ChannelMessage): number {
  const { name, value, isJson, publisher, sequence, isRepeat } = message;
  const numbers = uintFieldSize(publisher) + uintFieldSize(sequence);
  const flags = flagSize(isJson) + flagSize(isRepeat);
  return nameSize(name) + delimitedSize(value.length) + numbers + flags;
}

function writeMessage(writer: Writer, tag: number, message: ChannelMessage, size: number): void {
  writeHeader(writer, tag, size);
  writeName(writer, 0x0a, message.name);
  writeBytes(writer, 0x12, message.value);
  writeFlag(writer, 0x18, message.isJson);
  writer.uint64Field(0x20, message.publisher, "ChannelMessage.publisher");
  writer.uint64Field(0x28, message.sequence, "ChannelMessage.sequence");
  writeFlag(writer, 0x30, message.isRepeat);
}

/** Consecutive messages mostly have one name, so the last one is kept. */
let lastName = { bytes: noBytes, text: "" };

function readName(reader: Reader, field: string): string {
  const bytes = reader.byteField(field);
  const known = lastName.bytes;
  let at = bytes.length === known.length ? 0 : -1;
  while (at >= 0 && at < bytes.length && bytes[at] === known[at]) at++;
  if (at === bytes.length) return lastName.text;
  if (bytes.length > CHANNEL_NAME_BYTES_MAX)
    reader.fail(field, `longer than ${CHANNEL_NAME_BYTES_MAX} bytes`);
  lastName = { bytes: new Uint8Array(bytes), text: bytesToUtf8(bytes, field) };
  return lastName.text;
}

function readMessage(reader: Reader): ChannelMessage {
  const outer = reader.enter("ChannelMessage");
  const message: ChannelMessage = {
    name: "",
    value: noBytes,
    isJson: false,
    publisher: 0,
    sequence: 0,
    isRepeat: false,
  };
  while (reader.hasMore()) {
    const tag = reader.tag("ChannelMessage");
    if (tag === 0x0a) message.name = readName(reader, "ChannelMessage.name");
    else if (tag === 0x12) message.value = reader.byteField("ChannelMessage.value");
    else if (tag === 0x18) message.isJson = reader.flag("ChannelMessage.is_json");
    else if (tag === 0x20) message.publisher = reader.uint64("ChannelMessage.publisher");
    else if (tag === 0x28) message.sequence = reader.uint64("ChannelMessage.sequence");
    else if (tag === 0x30) message.isRepeat = reader.flag("ChannelMessage.is_repeat");
    else reader.skipUnknown("ChannelMessage", tag, tag >>> 3 <= 6);
  }
  if (message.value.length > CHANNEL_VALUE_BYTES_MAX)
    reader.fail("ChannelMessage.value", `longer than ${CHANNEL_VALUE_BYTES_MAX} bytes`);
  reader.leave(outer);
  return message;
}

function readSubscription(reader: Reader): ChannelSubscription {
  const outer = reader.enter("ChannelSubscription");
  const subscription: ChannelSubscription = { id: 0, name: "", isPrefix: false };
  while (reader.hasMore()) {
    const tag = reader.tag("ChannelSubscription");
    if (tag === 0x08) subscription.id = reader.uint64("ChannelSubscription.id");
    else if (tag === 0x12) subscription.name = readName(reader, "ChannelSubscription.name");
    else if (tag === 0x18) subscription.isPrefix = reader.flag("ChannelSubscription.is_prefix");
    else reader.skipUnknown("ChannelSubscription", tag, tag >>> 3 <= 3);
  }
  reader.leave(outer);
  return subscription;
}

function readEvent(reader: Reader): LinkEvent {
  const outer = reader.enter("ChannelEvent");
  let event: LinkEvent | undefined;
  while (reader.hasMore()) {
    const tag = reader.tag("ChannelEvent");
    if (tag === 0x0a) event = { kind: "message", message: readMessage(reader) };
    else if (tag === 0x10) event = { kind: "subscribed", id: reader.uint64("ChannelEvent") };
    else if (tag === 0x18) event = { kind: "denied", id: reader.uint64("ChannelEvent") };
    else if (tag === 0x20) event = { kind: "full", id: reader.uint64("ChannelEvent") };
    else reader.skipUnknown("ChannelEvent", tag, tag >>> 3 <= 4);
  }
  reader.leave(outer);
  return event ?? reader.fail("ChannelEvent", "no event of a known type");
}
