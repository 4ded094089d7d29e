import { WireType } from "@bufbuild/protobuf/wire";
import { EngineError } from "../../../base/errors.ts";
import type { Consistency } from "../../../client/api/client-types.ts";
import { CodecError } from "../../../wire/codec/codec-error.ts";
import type { KvQuery } from "../../../wire/codec/kv-command.ts";
import { decodeKvQuery } from "../../../wire/codec/kv-query-decoder.ts";
import { Reader } from "../../../wire/codec/reader.ts";
import { LimitError, REQUEST_FIELDS_MAX } from "../../../wire/codec/request-limits.ts";
import {
  client,
  type DescMessage,
  fromBinary,
  type MessageShape,
  toBinary,
} from "../../../wire/proto/index.ts";
import { LIST_ITEMS, REQUEST_DEPTH_MAX, scanRequest } from "./scan-request.ts";

/** Limits the total number of list items in a request. */
export interface ListLimit {
  readonly itemsMax: number;
  readonly refusal?: () => Error;
}

/** A list limit that is large enough for member ids, URLs and watch filters. */
const shortLists: ListLimit = { itemsMax: 1_024 };

/** Validates a request with `checkRequest`, then decodes it. */
export function decodeRequest<Desc extends DescMessage>(
  schema: Desc,
  bytes: Uint8Array,
  lists: ListLimit = shortLists,
): MessageShape<Desc> {
  checkRequest(schema, bytes, lists);
  try {
    return fromBinary(schema, bytes, DECODE_OPTIONS);
  } catch (cause) {
    throw invalid(schema, bytes, cause);
  }
}

/**
 * Like `decodeRequest`, but for a long-lived request such as a watch. Decoded keys would otherwise
 * be views into `bytes`, so a request padded with other fields could retain megabytes.
 */
export function decodeLastingRequest<Desc extends DescMessage>(
  schema: Desc,
  bytes: Uint8Array,
): MessageShape<Desc> {
  const request = decodeRequest(schema, bytes);
  return bytes.length <= keptWholeBytesMax
    ? request
    : fromBinary(schema, toBinary(schema, request));
}

const keptWholeBytesMax = 1_024;

/** Options for the generated decoder, for requests that have passed `checkRequest`. */
export const DECODE_OPTIONS = { readUnknownFields: false, recursionLimit: REQUEST_DEPTH_MAX };

/** Throws `INVALID_REQUEST` if the bytes do not match the schema or are too costly to decode. */
export function checkRequest(schema: DescMessage, bytes: Uint8Array, lists: ListLimit): void {
  try {
    scanRequest(schema, bytes, lists.itemsMax);
  } catch (cause) {
    const isTooLong = cause instanceof LimitError && cause.what === LIST_ITEMS;
    throw (isTooLong ? lists.refusal?.() : undefined) ?? invalid(schema, bytes, cause);
  }
}

/** The error for a read with too many keys. `count` is omitted if counting stopped early. */
export function tooManyKeys(readKeysMax: number, count?: number): EngineError {
  const keys = count ?? `at least ${readKeysMax + 1}`;
  const message = `${keys} keys in one read, at most ${readKeysMax} allowed; split the read`;
  return new EngineError("INVALID_REQUEST", message);
}

/**
 * Returns the raw bytes of `ClientWriteRequest.command`, or an empty array if it is missing. They
 * become the log entry unchanged, including any fields from newer versions.
 */
export function commandOfWriteRequest(bytes: Uint8Array): Uint8Array {
  const schema = client.ClientWriteRequestSchema;
  return bytesOfField(schema, schema.field.command.number, bytes);
}

/**
 * Returns the raw bytes of a message field, or an empty array if it is missing. Protobuf merges
 * repeated occurrences, which is equivalent to concatenating them.
 */
export function bytesOfField(schema: DescMessage, wanted: number, bytes: Uint8Array): Uint8Array {
  const found: Uint8Array[] = [];
  try {
    const reader = new Reader(bytes);
    reader.limitFields(REQUEST_FIELDS_MAX);
    while (reader.hasMore()) {
      const tag = reader.tag(schema.name);
      if (tag === wanted * 8 + WireType.LengthDelimited) found.push(reader.byteField(schema.name));
      else reader.skipUnknown(schema.name, tag, false);
    }
  } catch (cause) {
    throw invalid(schema, bytes, cause);
  }
  const [only] = found;
  return found.length === 1 && only !== undefined ? only : Buffer.concat(found);
}

/** Decodes a `d_engine.kv.v1.Query`. Throws `INVALID_REQUEST` if it is malformed. */
export function queryOf(bytes: Uint8Array): KvQuery {
  try {
    return decodeKvQuery(bytes);
  } catch (cause) {
    if (!(cause instanceof CodecError)) throw cause;
    const message = `the query (${bytes.length} bytes) cannot be decoded: ${cause.message}`;
    throw new EngineError("INVALID_REQUEST", message, { cause });
  }
}

/**
 * Returns the requested consistency level, or `undefined` for the node's default. The value 0 means
 * a lease read, so only an absent field selects the default.
 */
export function consistencyOf(policy: number | undefined): Consistency | undefined {
  switch (policy) {
    case undefined:
      return undefined;
    case client.ReadConsistencyPolicy.LEASE_READ:
      return "lease";
    case client.ReadConsistencyPolicy.LINEARIZABLE_READ:
      return "linearizable";
    case client.ReadConsistencyPolicy.EVENTUAL_CONSISTENCY:
      return "eventual";
    default:
      throw new EngineError(
        "INVALID_REQUEST",
        `invalid consistency_policy ${String(policy)}: must be 0 (lease), 1 (linearizable) or 2 (eventual)`,
      );
  }
}

function invalid(schema: DescMessage, bytes: Uint8Array, cause: unknown): EngineError {
  const problem =
    cause instanceof LimitError
      ? `has more than ${cause.max} ${cause.what}, the limit for a ${schema.typeName}; send less in one request`
      : `is not a ${schema.typeName}`;
  return new EngineError("INVALID_REQUEST", `the request (${bytes.length} bytes) ${problem}`, {
    cause,
  });
}
