import { assertNever } from "../../base/invariant.ts";
import { channelPayloadIn, encodeChannelPayload } from "./channel-query.ts";
import { flagSize, writeFlag, writeHeader } from "./fields.ts";
import type { KvQuery } from "./kv-command.ts";
import { rangeSize, writeRange } from "./kv-range.ts";
import { selectionSize, writeSelection } from "./kv-selection.ts";
import { delimitedSize, uintFieldSize } from "./wire-type.ts";
import { Writer } from "./writer.ts";

/** Encodes a `d_engine.kv.v1.Query`. Throws `CodecError` if a number is out of range. */
export function encodeKvQuery(query: KvQuery): Uint8Array {
  const payload = channelPayloadIn(query);
  if (payload !== undefined) return encodeChannelPayload(payload);
  const size = memberSize(query);
  const selection = query.kind === "range" ? query.selection : undefined;
  const selectionBytes = selection === undefined ? 0 : selectionSize(selection);
  const more = selection === undefined ? 0 : delimitedSize(selectionBytes);
  const writer = new Writer(new Uint8Array(delimitedSize(size) + more));
  writeHeader(writer, queryTags[query.kind], size);
  switch (query.kind) {
    case "range":
      writeRange(writer, query);
      break;
    case "leaseTimeToLive":
      writer.uint64Field(0x08, query.id, "LeaseTimeToLive.id");
      writeFlag(writer, 0x10, query.keys);
      break;
    case "leaseList":
      break;
    default:
      assertNever(query);
  }
  if (selection !== undefined) {
    writeHeader(writer, 0x22, selectionBytes);
    writeSelection(writer, selection);
  }
  return writer.finish();
}

const queryTags: Readonly<Record<KvQuery["kind"], number>> = {
  range: 0x0a,
  leaseTimeToLive: 0x12,
  leaseList: 0x1a,
};

function memberSize(query: KvQuery): number {
  switch (query.kind) {
    case "range":
      return rangeSize(query);
    case "leaseTimeToLive":
      return uintFieldSize(query.id) + flagSize(query.keys);
    case "leaseList":
      return 0;
    default:
      return assertNever(query);
  }
}
