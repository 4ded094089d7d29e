import { type Draft, noBytes } from "./draft.ts";
import { readIdentity } from "./identity.ts";
import type { Identity, KvCommand, SessionMark } from "./kv-command.ts";
import { readKvCommand } from "./kv-command-decoder.ts";
import { TxnCounts } from "./kv-txn-decoder.ts";
import { finishInsert, InsertDraft, type PutCommand, readInsert } from "./put-command.ts";
import { Reader } from "./reader.ts";
import { REQUEST_FIELDS_MAX } from "./request-limits.ts";
import { readSessionMark } from "./session-mark.ts";
import type {
  CompareAndSwapCommand,
  DecodedWriteCommand,
  DeleteCommand,
  Marks,
  NoCommand,
  WriteCommand,
} from "./write-command.ts";
import {
  compareAndSwapTag,
  deleteTag,
  identityTag,
  insertTag,
  kvCommandTag,
  sessionTag,
  stampTag,
} from "./write-tags.ts";

/**
 * Decodes a `d_engine.client.WriteCommand`. Keys and values are views of `bytes`. A timestamp is
 * decoded at any position in the message, even if it is 0.
 *
 * @throws CodecError for malformed bytes or a TTL above 2^53 - 1 ms
 * @throws EngineError `VERSION_MISMATCH` for a kv command with an unknown field or value
 */
export function decodeWriteCommand(bytes: Uint8Array): DecodedWriteCommand {
  return readCommand(new Reader(bytes), undefined);
}

/**
 * Like `decodeWriteCommand`, but enforces request limits. Use it for commands that are not in the
 * log yet.
 *
 * @throws LimitError as soon as it counts too many fields, or more than `txnOperationsMax`
 *   operations or compares
 */
export function decodeWriteCommandWithin(
  bytes: Uint8Array,
  txnOperationsMax: number,
): DecodedWriteCommand {
  const reader = new Reader(bytes);
  reader.limitFields(REQUEST_FIELDS_MAX);
  return readCommand(reader, new TxnCounts(txnOperationsMax));
}

function readCommand(reader: Reader, counts: TxnCounts | undefined): DecodedWriteCommand {
  const draft = new CommandDraft();
  while (reader.hasMore()) {
    const tag = reader.tag("WriteCommand");
    if (tag !== insertTag && tag !== deleteTag && tag !== compareAndSwapTag) {
      readExtensionField(reader, draft, tag);
      continue;
    }
    const outer = reader.enter("WriteCommand.operation");
    draft.begin(tag);
    if (tag === insertTag) readInsert(reader, draft.insert);
    else if (tag === deleteTag) readDelete(reader, draft);
    else readCompareAndSwap(reader, draft);
    reader.leave(outer);
  }
  return finish(reader, draft, counts);
}

const NO_COMMAND: NoCommand = Object.freeze({ kind: "none" });

/** Shared placeholder for commands other than inserts. */
const noInsert = new InsertDraft();

/** A partially decoded command. Repeats of the same operation are merged into the first. */
class CommandDraft {
  tag = 0;
  key: Uint8Array = noBytes;
  value: Uint8Array = noBytes;
  expected: Uint8Array | undefined = undefined;
  insert: InsertDraft = noInsert;
  /** The offset of the kv command in the input. */
  origin = 0;
  stampMs: number | undefined = undefined;
  mark: SessionMark | undefined = undefined;
  identity: Identity | undefined = undefined;

  /** Resets the draft when a different oneof member starts. */
  begin(tag: number): void {
    if (this.tag === tag) return;
    this.tag = tag;
    this.key = noBytes;
    this.value = noBytes;
    this.expected = undefined;
    this.insert = tag === insertTag ? new InsertDraft() : noInsert;
  }
}

/** Reads one of our extensions to the upstream message, or skips an unknown field. */
function readExtensionField(reader: Reader, draft: CommandDraft, tag: number): void {
  switch (tag) {
    case stampTag:
      draft.stampMs = reader.fixed64("WriteCommand.stamp_ms");
      return;
    case kvCommandTag:
      draft.begin(tag);
      draft.value = reader.byteField("WriteCommand.kv_command");
      draft.origin = reader.position - draft.value.length;
      return;
    case sessionTag: {
      const outer = reader.enter("WriteCommand.session");
      draft.mark = readSessionMark(reader, draft.mark);
      reader.leave(outer);
      return;
    }
    case identityTag: {
      const outer = reader.enter("WriteCommand.identity");
      draft.identity = readIdentity(reader, draft.identity);
      reader.leave(outer);
      return;
    }
    default: {
      const number = tag >>> 3;
      reader.skipUnknown("WriteCommand", tag, number <= 3 || (number >= 100 && number <= 103));
    }
  }
}

function readDelete(reader: Reader, draft: CommandDraft): void {
  while (reader.hasMore()) {
    const tag = reader.tag("WriteCommand.Delete");
    if (tag === 0x0a) draft.key = reader.byteField("WriteCommand.Delete.key");
    else reader.skipUnknown("WriteCommand.Delete", tag, tag >>> 3 === 1);
  }
}

function readCompareAndSwap(reader: Reader, draft: CommandDraft): void {
  const message = "WriteCommand.CompareAndSwap";
  while (reader.hasMore()) {
    const tag = reader.tag(message);
    switch (tag) {
      case 0x0a:
        draft.key = reader.byteField("WriteCommand.CompareAndSwap.key");
        break;
      case 0x12:
        draft.expected = reader.byteField("WriteCommand.CompareAndSwap.expected_value");
        break;
      case 0x1a:
        draft.value = reader.byteField("WriteCommand.CompareAndSwap.new_value");
        break;
      default:
        reader.skipUnknown(message, tag, tag >>> 3 <= 3);
    }
  }
}

function finish(reader: Reader, draft: CommandDraft, counts?: TxnCounts): DecodedWriteCommand {
  const operation = finishOperation(reader, draft, counts);
  const { stampMs, mark, identity } = draft;
  if (operation.kind === "none") return operation;
  // Add the fields in place, because copying the command would take longer than decoding it.
  const marked: Draft<Marks> = operation as WriteCommand;
  if (stampMs !== undefined) marked.stampMs = stampMs;
  if (mark !== undefined) marked.mark = mark;
  if (identity !== undefined) marked.identity = identity;
  return operation;
}

type Operation = PutCommand | DeleteCommand | CompareAndSwapCommand | KvCommand | NoCommand;

function finishOperation(reader: Reader, draft: CommandDraft, counts?: TxnCounts): Operation {
  switch (draft.tag) {
    case insertTag:
      return finishInsert(reader, draft.insert);
    case deleteTag:
      return { kind: "delete", key: draft.key };
    case compareAndSwapTag:
      return finishCompareAndSwap(draft);
    case kvCommandTag:
      reader.position = draft.origin;
      reader.limit = draft.origin + draft.value.length;
      return readKvCommand(reader, counts);
    default:
      return NO_COMMAND;
  }
}

function finishCompareAndSwap(draft: CommandDraft): CompareAndSwapCommand {
  const { key, expected, value } = draft;
  return { kind: "compareAndSwap", key, expected, value };
}
