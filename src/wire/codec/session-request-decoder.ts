import { noBytes } from "./draft.ts";
import { Reader } from "./reader.ts";
import { ITEM_FIELDS_MAX, LimitError, REQUEST_FIELDS_MAX } from "./request-limits.ts";
import type { DecodedSessionOperation, SessionRead, SessionRequest } from "./session-message.ts";
import type { Slab } from "./slab.ts";

/** A request as decoded by a node. */
export interface DecodedSessionRequest<Operation = DecodedSessionOperation>
  extends Omit<SessionRequest, "operations"> {
  readonly operations: readonly Operation[];
  /** Encoded size of each operation, which counts against the flow-control window. */
  readonly sizes: readonly number[];
}

/** A read whose keys were only counted. `decodeLongRead` decodes them when the read is served. */
export interface SessionLongRead extends Omit<SessionRead, "kind" | "keys"> {
  readonly kind: "longRead";
  readonly keyCount: number;
  /** A copy of the whole `Operation`. */
  readonly encoded: Uint8Array;
}

/** A read with more keys than this is decoded as a `SessionLongRead`. */
const shortReadKeysMax = 16;

/**
 * Decodes a `SessionRequest`. Commands and keys are copied into `slab`, so that keeping a small one
 * does not retain a large request. Throws `CodecError` for malformed bytes.
 */
export function decodeSessionRequest(bytes: Uint8Array, slab: Slab): DecodedSessionRequest {
  const draft = new OperationDraft(Number.POSITIVE_INFINITY);
  return readRequest(new Reader(bytes, slab), draft, Number.POSITIVE_INFINITY, () =>
    draft.finish(),
  );
}

/**
 * Like `decodeSessionRequest`, but bounds the work that a client can cause.
 *
 * @throws LimitError as soon as it counts too many fields, or more than `operationsMax` operations
 */
export function decodeSessionRequestWithin(
  bytes: Uint8Array,
  slab: Slab,
  operationsMax: number,
): DecodedSessionRequest<DecodedSessionOperation | SessionLongRead> {
  const reader = new Reader(bytes, slab);
  reader.limitFields(REQUEST_FIELDS_MAX);
  const draft = new OperationDraft(shortReadKeysMax);
  return readRequest(reader, draft, operationsMax, (from) => {
    if (draft.kind !== readTag || draft.keyCount <= shortReadKeysMax) return draft.finish();
    const { id, timeoutMs, policy, keyCount } = draft;
    const encoded = slab.copy(bytes.subarray(from, reader.position));
    return { kind: "longRead", id, timeoutMs, policy, keyCount, encoded };
  });
}

/** Decodes the keys of a long read as views of its `encoded` bytes. */
export function decodeLongRead({ encoded }: SessionLongRead): readonly Uint8Array[] {
  const draft = new OperationDraft(Number.POSITIVE_INFINITY);
  readOperation(new Reader(encoded), draft);
  return draft.keys;
}

/** `finish` converts the draft to an operation. It receives the operation's start position. */
function readRequest<Operation>(
  reader: Reader,
  draft: OperationDraft,
  operationsMax: number,
  finish: (from: number) => Operation,
): DecodedSessionRequest<Operation> {
  const operations: Operation[] = [];
  const sizes: number[] = [];
  let ping: number | undefined;
  while (reader.hasMore()) {
    const tag = reader.tag(request);
    if (tag === operationsTag) {
      if (operations.length >= operationsMax)
        throw new LimitError(request, "operations", operationsMax);
      reader.allowFields(ITEM_FIELDS_MAX);
      const outer = reader.enter(`${request}.operations`);
      const from = reader.position;
      sizes.push(reader.limit - from);
      draft.clear();
      readOperation(reader, draft);
      operations.push(finish(from));
      reader.leave(outer);
    } else if (tag === pingTag) {
      ping = reader.uint64(`${request}.ping`);
    } else {
      reader.skipUnknown(request, tag, tag >>> 3 <= 2);
    }
  }
  return { operations, sizes, ping };
}

const request = "SessionRequest";
const operationsTag = 0x0a;
const pingTag = 0x10;
const idTag = 0x08;
const timeoutMsTag = 0x10;
const writeTag = 0x1a;
const readTag = 0x22;
const scanTag = 0x2a;
const cancelTag = 0x30;
const queryTag = 0x3a;
const keepsOrderTag = 0x40;
const keysTag = 0x0a;
const prefixTag = 0x0a;
const queryBytesTag = 0x0a;
const policyTag = 0x10;

/** A partially decoded operation. The last oneof member wins. */
class OperationDraft {
  id = 0;
  timeoutMs = 0;
  kind = 0;
  bytes: Uint8Array = noBytes;
  keys: Uint8Array[] = [];
  policy: number | undefined = undefined;
  target = 0;
  keepsOrder = false;
  /** Includes keys that were not kept, and keys of a read that a later oneof member replaced. */
  keyCount = 0;
  readonly keptKeysMax: number;

  constructor(keptKeysMax: number) {
    this.keptKeysMax = keptKeysMax;
  }

  clear(): void {
    this.keyCount = 0;
    this.id = 0;
    this.timeoutMs = 0;
    this.kind = 0;
    this.keepsOrder = false;
  }

  /** Merges into the current oneof member if it repeats, and resets the draft otherwise. */
  begin(tag: number): void {
    if (this.kind === tag) return;
    this.kind = tag;
    this.bytes = noBytes;
    this.policy = undefined;
    if (tag === readTag) this.keys = [];
  }

  finish(): DecodedSessionOperation {
    const { id, timeoutMs, bytes, keys, policy } = this;
    switch (this.kind) {
      case writeTag:
        if (this.keepsOrder)
          return { kind: "write", id, timeoutMs, command: bytes, keepsOrder: true };
        return { kind: "write", id, timeoutMs, command: bytes };
      case readTag:
        return { kind: "read", id, timeoutMs, keys, policy };
      case scanTag:
        return { kind: "scan", id, timeoutMs, prefix: bytes, policy };
      case queryTag:
        return { kind: "query", id, timeoutMs, query: bytes, policy };
      case cancelTag:
        return { kind: "cancel", target: this.target };
      default:
        return { kind: "none", id, timeoutMs };
    }
  }
}

function readOperation(reader: Reader, draft: OperationDraft): void {
  while (reader.hasMore()) {
    const tag = reader.tag("Operation");
    switch (tag) {
      case idTag:
        draft.id = reader.uint64("Operation.id");
        break;
      case timeoutMsTag:
        draft.timeoutMs = reader.uint32("Operation.timeout_ms");
        break;
      case writeTag:
        draft.begin(tag);
        draft.bytes = reader.byteField("Operation.write");
        break;
      case readTag:
      case scanTag:
      case queryTag: {
        draft.begin(tag);
        const outer = reader.enter("Operation.kind");
        if (tag === readTag) readRead(reader, draft);
        else if (tag === scanTag) readScan(reader, draft);
        else readQuery(reader, draft);
        reader.leave(outer);
        break;
      }
      case cancelTag:
        draft.begin(tag);
        draft.target = reader.uint64("Operation.cancel");
        break;
      case keepsOrderTag:
        draft.keepsOrder = reader.flag("Operation.keeps_order");
        break;
      default:
        reader.skipUnknown("Operation", tag, tag >>> 3 <= 8);
    }
  }
}

function readRead(reader: Reader, draft: OperationDraft): void {
  while (reader.hasMore()) {
    const tag = reader.tag("Read");
    if (tag === keysTag) readKey(reader, draft);
    else if (tag === policyTag) draft.policy = reader.uint32("Read.consistency_policy");
    else reader.skipUnknown("Read", tag, tag >>> 3 <= 2);
  }
}

function readKey(reader: Reader, draft: OperationDraft): void {
  reader.allowFields(1);
  if (++draft.keyCount <= draft.keptKeysMax) {
    draft.keys.push(reader.byteField("Read.keys"));
    return;
  }
  const length = reader.length("Read.keys");
  reader.position += length;
}

function readScan(reader: Reader, draft: OperationDraft): void {
  while (reader.hasMore()) {
    const tag = reader.tag("Scan");
    if (tag === prefixTag) draft.bytes = reader.byteField("Scan.prefix");
    else if (tag === policyTag) draft.policy = reader.uint32("Scan.consistency_policy");
    else reader.skipUnknown("Scan", tag, tag >>> 3 <= 2);
  }
}

function readQuery(reader: Reader, draft: OperationDraft): void {
  while (reader.hasMore()) {
    const tag = reader.tag("Query");
    if (tag === queryBytesTag) draft.bytes = reader.byteField("Query.query");
    else if (tag === policyTag) draft.policy = reader.uint32("Query.consistency_policy");
    else reader.skipUnknown("Query", tag, tag >>> 3 <= 2);
  }
}
