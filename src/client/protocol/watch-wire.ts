import { EngineError } from "../../base/errors.ts";
import { assertNever } from "../../base/invariant.ts";
import { Slab } from "../../wire/codec/slab.ts";
import {
  decodeWatchAnswers,
  type WatchAnswer,
  watchedBytes,
} from "../../wire/codec/watch-events-decoder.ts";
import type { WatchedChange } from "../../wire/codec/watch-events-encoder.ts";
import { create, kvService, toBinary } from "../../wire/proto/index.ts";
import type { WatchEvent } from "../api/watch-types.ts";
import type { WatchInput, WatchOutput } from "./watch-messages.ts";

/** Backing memory for the keys and values copied out of events. */
const copies = new Slab();

export function encodeWatchInput(input: WatchInput): Uint8Array {
  const schema = kvService.WatchStreamRequestSchema;
  return toBinary(schema, create(schema, { request: requestOf(input) }));
}

function requestOf(input: WatchInput): kvService.WatchStreamRequest["request"] {
  switch (input.kind) {
    case "create": {
      const { id, key, rangeEnd, startRevision, previous, noPut, noDelete } = input;
      const value = create(kvService.WatchCreateSchema, {
        id: BigInt(id),
        key,
        ...(rangeEnd === undefined ? {} : { rangeEnd }),
        startRevision: BigInt(startRevision),
        prevKv: previous,
        noPut,
        noDelete,
        progress: true,
        joined: true,
        deduplicated: true,
      });
      return { case: "create", value };
    }
    case "cancel":
      return { case: "cancel", value: BigInt(input.id) };
    case "progress":
      return { case: "progress", value: BigInt(input.id) };
    default:
      return assertNever(input);
  }
}

/**
 * Decodes the responses in one message, in order. Throws `INVALID_RESPONSE` if the message is
 * malformed or comes from a newer version.
 */
export function decodeWatchOutputs(body: Uint8Array): readonly WatchOutput[] {
  const answers = decode(body);
  // Split the message size evenly among the watches that share it.
  const shareBytes = Math.ceil(body.length / answers.length);
  return answers.map((answer) => outputOf(answer, shareBytes));
}

function outputOf(answer: WatchAnswer, shareBytes: number): WatchOutput {
  switch (answer.kind) {
    case "created":
    case "progress":
      return answer;
    case "canceled": {
      const { compactRevision, ...rest } = answer;
      return compactRevision === 0 ? rest : { ...rest, oldestRevision: compactRevision };
    }
    case "events": {
      const { kind, id, changes, revision } = answer;
      // Events that the message holds once for several watches take more than their share.
      const bytes = Math.max(
        shareBytes,
        changes.reduce((sum, one) => sum + watchedBytes(one), 0),
      );
      return { kind, id, events: changes.map(eventOf), revision, bytes };
    }
    case "unknown":
      throw unreadable("watch response is empty or has an unknown type");
    default:
      return assertNever(answer);
  }
}

function decode(body: Uint8Array): readonly WatchAnswer[] {
  try {
    return decodeWatchAnswers(body, copies);
  } catch (cause) {
    throw unreadable(`cannot decode a watch response (${body.length} bytes)`, cause);
  }
}

function eventOf({ deleted, pair: record, previous }: WatchedChange): WatchEvent {
  const revision = record.modRevision;
  if (deleted) return { kind: "delete", revision, key: record.key, previous };
  return { kind: "put", revision, record, previous };
}

function unreadable(message: string, cause?: unknown): EngineError {
  return new EngineError("INVALID_RESPONSE", message, { cause });
}
