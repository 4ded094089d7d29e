import {
  EXCHANGE_ACTIONS,
  type ExchangeChange,
  type ExchangeCommand,
  type ExchangeCondition,
  type ExchangeStep,
  type ExchangeTake,
  type ExchangeTrim,
} from "./exchange.ts";
import { keyToString } from "./key-string.ts";
import { utf8ToBytes } from "./utf8.ts";
import { kvCommandTag } from "./write-tags.ts";
import { checkUint64 } from "./writer.ts";

/*
 * An exchange consists of short strings, so it is encoded by concatenating strings of one character per
 * byte. That needs no pass to compute sizes, and no array for each key.
 */

type AnyExchange = ExchangeCommand<Uint8Array | string>;

/** Whether the strings of the exchange that is being encoded are text, rather than bytes. */
let isText = false;
const nonAscii = /[\u0080-\uffff]/;

/** The tag of `Command.exchange`. */
export const exchangeTag = 0x62;
const waitTag = 0x08;
const commandTag = varint(kvCommandTag);

/**
 * Encodes a whole `WriteCommand`, as a string of one character per byte. The exchange's own strings are
 * ordinary text. Throws `CodecError` for a lone surrogate.
 */
export function encodeExchangeWrite(exchange: ExchangeCommand<string>): string {
  isText = true;
  const command = delimited(exchangeTag, fieldsOf(exchange));
  return commandTag + varint(command.length) + command;
}

/** Whether an encoded `WriteCommand` is an exchange that the leader may hold. Decodes nothing else. */
export function isWaitingExchange(command: Uint8Array): boolean {
  if (command[0] !== ((kvCommandTag & 0x7f) | 0x80) || command[1] !== kvCommandTag >>> 7)
    return false;
  let at = 2;
  while (command[at++]! >= 0x80);
  if (command[at++] !== exchangeTag) return false;
  while (command[at++]! >= 0x80);
  return command[at] === waitTag;
}

export function encodeExchange(exchange: ExchangeCommand): string {
  isText = false;
  return fieldsOf(exchange);
}

function fieldsOf(exchange: AnyExchange): string {
  let fields = number(waitTag, exchange.waitMs) + text(0x12, exchange.prefix);
  fields += conditionsOf(0x1a, exchange.conditions);
  for (const change of exchange.changes) fields += delimited(0x22, changeOf(change));
  for (const trim of exchange.trims) fields += delimited(0x2a, trimOf(trim));
  return exchange.take === undefined ? fields : fields + delimited(0x32, takeOf(exchange.take));
}

function conditionsOf(tag: number, conditions: readonly ExchangeCondition[]): string {
  let fields = "";
  for (const one of conditions) {
    let condition = text(0x0a, one.key);
    if (one.rangeEnd !== "") condition += text(0x12, one.rangeEnd);
    if (one.number !== 0) condition += number(0x18, one.number);
    fields += delimited(tag, condition);
  }
  return fields;
}

function changeOf({
  conditions,
  writes,
  hasRevision,
}: ExchangeChange<Uint8Array | string>): string {
  let fields = conditionsOf(0x0a, conditions);
  for (const { key, value, ttlMs } of writes) {
    let write = text(0x0a, key);
    if (value !== undefined)
      write += delimited(0x12, typeof value === "string" ? bytesOf(value) : keyToString(value));
    fields += delimited(0x12, ttlMs === 0 ? write : write + number(0x18, ttlMs));
  }
  return hasRevision ? fields + number(0x18, 1) : fields;
}

function trimOf({ index, keep, before, steps }: ExchangeTrim): string {
  return text(0x0a, index) + stepsOf(steps) + number(0x18, keep) + text(0x22, before);
}

function takeOf(take: ExchangeTake): string {
  let fields = text(0x0a, take.index) + stepsOf(take.steps) + number(0x18, take.count);
  // A plain queue leaves most of these fields empty, and every job needs an exchange.
  if (take.conditions.length > 0) fields += conditionsOf(0x22, take.conditions);
  if (take.limits.length > 0) fields += conditionsOf(0x2a, take.limits);
  for (const argument of take.arguments) fields += delimited(0x32, bytesOf(argument));
  if (take.scarceField !== "") fields += text(0x3a, take.scarceField);
  if (take.scarceMax !== 0) fields += number(0x40, take.scarceMax);
  if (take.peek !== "") fields += text(0x4a, take.peek);
  if (take.timeMs !== 0) fields += number(0x50, take.timeMs);
  return fields + text(0x5a, take.secondIndex);
}

/** A worker sends the same steps with every exchange. */
const encodedSteps = new WeakMap<ExchangeStep, string>();

function stepsOf(steps: readonly ExchangeStep[]): string {
  let fields = "";
  for (const step of steps) fields += encodedSteps.get(step) ?? stepOf(step);
  return fields;
}

function stepOf(step: ExchangeStep): string {
  const action = number(0x08, EXCHANGE_ACTIONS.indexOf(step.action));
  const texts = text(0x12, step.key) + text(0x1a, step.value) + text(0x22, step.field);
  const flags = number(0x28, step.ttlMs) + number(0x30, Number(step.isOptional));
  const field = delimited(0x12, action + texts + flags);
  encodedSteps.set(step, field);
  return field;
}

function text(tag: number, value: string): string {
  if (value === "") return "";
  // Nearly all texts are short ASCII keys, and a job has about ten of them.
  const isPlain = value.length < 0x80 && !nonAscii.test(value);
  return isPlain ? String.fromCharCode(tag, value.length) + value : delimited(tag, bytesOf(value));
}

function bytesOf(value: string): string {
  return isText && nonAscii.test(value) ? keyToString(utf8ToBytes(value)) : value;
}

function delimited(tag: number, value: string): string {
  const { length } = value;
  if (length < 0x80) return String.fromCharCode(tag, length) + value;
  if (length < 0x4000) return String.fromCharCode(tag, (length & 0x7f) | 0x80, length >> 7) + value;
  return String.fromCharCode(tag) + varint(length) + value;
}

function number(tag: number, value: number): string {
  if (value === 0) return "";
  if (value === (value & 0x7f)) return String.fromCharCode(tag, value);
  checkUint64(value, "Exchange");
  return String.fromCharCode(tag) + varint(value);
}

function varint(value: number): string {
  let bytes = "";
  let rest = value;
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80))
    bytes += String.fromCharCode((rest % 0x80) | 0x80);
  return bytes + String.fromCharCode(rest);
}
