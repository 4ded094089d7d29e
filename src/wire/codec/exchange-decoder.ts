import type { Draft } from "./draft.ts";
import {
  EXCHANGE_ACTIONS,
  type ExchangeChange,
  type ExchangeCommand,
  type ExchangeCondition,
  type ExchangeStep,
  type ExchangeTake,
  type ExchangeTrim,
  type ExchangeWrite,
} from "./exchange.ts";
import { keyToString } from "./key-string.ts";
import type { TxnCounts } from "./kv-txn-decoder.ts";
import type { Reader } from "./reader.ts";
import { ITEM_FIELDS_MAX } from "./request-limits.ts";
import { newerVersion, refuseUnknownField } from "./unknown-field.ts";

/** A message that is being decoded, whose lists can grow. */
type Open<Message> = {
  -readonly [Field in keyof Message]: Message[Field] extends readonly (infer Item)[]
    ? Item[]
    : Message[Field];
};

export type ExchangeDraft = Open<ExchangeCommand>;

export function newExchange(): ExchangeDraft {
  return {
    kind: "exchange",
    waitMs: 0,
    prefix: "",
    conditions: [],
    changes: [],
    trims: [],
    take: undefined,
  };
}

/** With `counts`, its changes, conditions and writes count like the parts of a transaction. */
export function readExchange(reader: Reader, exchange: ExchangeDraft, counts?: TxnCounts): void {
  while (reader.position < reader.limit) {
    const tag = reader.tag("Exchange");
    if (tag === 0x08) exchange.waitMs = reader.uint64("Exchange.wait_ms");
    else if (tag === 0x12) exchange.prefix = readText(reader, "Exchange.prefix");
    else if (tag === 0x1a) exchange.conditions.push(readCondition(reader, counts));
    else if (tag === 0x22) exchange.changes.push(readChange(reader, counts));
    else if (tag === 0x2a) exchange.trims.push(readTrim(reader));
    else if (tag === 0x32) exchange.take = readTake(reader, exchange.take as Open<ExchangeTake>);
    else refuseUnknownField(reader, "Exchange", tag, tag >>> 3 <= 6);
  }
}

function countItem(reader: Reader, counts: TxnCounts | undefined, isCondition: boolean): void {
  if (counts === undefined) return;
  counts.add(isCondition);
  reader.allowFields(ITEM_FIELDS_MAX);
}

/** Reads a bytes field as a string of one character per byte. */
export function readText(reader: Reader, field: string): string {
  const length = reader.length(field);
  reader.position += length;
  return keyToString(reader.bytes, reader.position - length, reader.position);
}

function readCondition(reader: Reader, counts?: TxnCounts): ExchangeCondition {
  countItem(reader, counts, true);
  const outer = reader.enter("Exchange.Condition");
  const condition = { key: "", rangeEnd: "", number: 0 };
  while (reader.position < reader.limit) {
    const tag = reader.tag("Exchange.Condition");
    if (tag === 0x0a) condition.key = readText(reader, "Exchange.Condition.key");
    else if (tag === 0x12) condition.rangeEnd = readText(reader, "Exchange.Condition.range_end");
    else if (tag === 0x18) condition.number = reader.uint64("Exchange.Condition.number");
    else refuseUnknownField(reader, "Exchange.Condition", tag, tag >>> 3 <= 3);
  }
  reader.leave(outer);
  return condition;
}

function readChange(reader: Reader, counts: TxnCounts | undefined): ExchangeChange {
  countItem(reader, counts, false);
  const outer = reader.enter("Exchange.Change");
  const change: Open<ExchangeChange> = { conditions: [], writes: [], hasRevision: false };
  while (reader.position < reader.limit) {
    const tag = reader.tag("Exchange.Change");
    if (tag === 0x0a) change.conditions.push(readCondition(reader, counts));
    else if (tag === 0x12) change.writes.push(readWrite(reader, counts));
    else if (tag === 0x18) change.hasRevision = reader.flag("Exchange.Change.has_revision");
    else refuseUnknownField(reader, "Exchange.Change", tag, tag >>> 3 <= 3);
  }
  reader.leave(outer);
  return change;
}

function readWrite(reader: Reader, counts: TxnCounts | undefined): ExchangeWrite {
  countItem(reader, counts, false);
  const outer = reader.enter("Exchange.Write");
  const write: Draft<ExchangeWrite> = { key: "", value: undefined, ttlMs: 0 };
  while (reader.position < reader.limit) {
    const tag = reader.tag("Exchange.Write");
    if (tag === 0x0a) write.key = readText(reader, "Exchange.Write.key");
    else if (tag === 0x12) write.value = reader.byteField("Exchange.Write.value");
    else if (tag === 0x18) write.ttlMs = reader.uint64("Exchange.Write.ttl_ms");
    else refuseUnknownField(reader, "Exchange.Write", tag, tag >>> 3 <= 3);
  }
  reader.leave(outer);
  return write;
}

function readTrim(reader: Reader): ExchangeTrim {
  const outer = reader.enter("Exchange.Trim");
  const trim: Open<ExchangeTrim> = { index: "", keep: 0, before: "", steps: [] };
  while (reader.position < reader.limit) {
    const tag = reader.tag("Exchange.Trim");
    if (tag === 0x0a) trim.index = readText(reader, "Exchange.Trim.index");
    else if (tag === 0x12) trim.steps.push(readStep(reader));
    else if (tag === 0x18) trim.keep = reader.uint64("Exchange.Trim.keep");
    else if (tag === 0x22) trim.before = readText(reader, "Exchange.Trim.before");
    else refuseUnknownField(reader, "Exchange.Trim", tag, tag >>> 3 <= 4);
  }
  reader.leave(outer);
  return trim;
}

/** A field that occurs twice continues `first`, as in any protobuf message. */
function readTake(reader: Reader, first: Open<ExchangeTake> | undefined): ExchangeTake {
  const outer = reader.enter("Exchange.Take");
  const take = first ?? {
    index: "",
    secondIndex: "",
    count: 0,
    conditions: [],
    limits: [],
    steps: [],
    arguments: [],
    scarceField: "",
    scarceMax: 0,
    peek: "",
    timeMs: 0,
  };
  while (reader.position < reader.limit) {
    const tag = reader.tag("Exchange.Take");
    if (tag === 0x0a) take.index = readText(reader, "Exchange.Take.index");
    else if (tag === 0x12) take.steps.push(readStep(reader));
    else if (tag === 0x18) take.count = reader.uint64("Exchange.Take.count");
    else if (tag === 0x22) take.conditions.push(readCondition(reader));
    else if (tag === 0x2a) take.limits.push(readCondition(reader));
    else if (tag === 0x32) take.arguments.push(readText(reader, "Exchange.Take.arguments"));
    else if (tag === 0x3a) take.scarceField = readText(reader, "Exchange.Take.scarce_field");
    else if (tag === 0x40) take.scarceMax = reader.uint64("Exchange.Take.scarce_max");
    else if (tag === 0x4a) take.peek = readText(reader, "Exchange.Take.peek");
    else if (tag === 0x50) take.timeMs = reader.uint64("Exchange.Take.time_ms");
    else if (tag === 0x5a) take.secondIndex = readText(reader, "Exchange.Take.second_index");
    else refuseUnknownField(reader, "Exchange.Take", tag, tag >>> 3 <= 11);
  }
  reader.leave(outer);
  return take;
}

function readStep(reader: Reader): ExchangeStep {
  const outer = reader.enter("Exchange.Step");
  const step: Draft<ExchangeStep> = {
    action: "delete",
    key: "",
    value: "",
    field: "",
    ttlMs: 0,
    isOptional: false,
  };
  let action = 0;
  while (reader.position < reader.limit) {
    const tag = reader.tag("Exchange.Step");
    if (tag === 0x08) action = reader.uint32("Exchange.Step.action");
    else if (tag === 0x12) step.key = readText(reader, "Exchange.Step.key");
    else if (tag === 0x1a) step.value = readText(reader, "Exchange.Step.value");
    else if (tag === 0x22) step.field = readText(reader, "Exchange.Step.field");
    else if (tag === 0x28) step.ttlMs = reader.uint64("Exchange.Step.ttl_ms");
    else if (tag === 0x30) step.isOptional = reader.flag("Exchange.Step.is_optional");
    else refuseUnknownField(reader, "Exchange.Step", tag, tag >>> 3 <= 6);
  }
  reader.leave(outer);
  step.action = actionOf(action);
  return step;
}

function actionOf(number: number): ExchangeStep["action"] {
  const action = EXCHANGE_ACTIONS[number];
  if (action === undefined) throw newerVersion(`Exchange.Step.action is ${number}`);
  return action;
}
