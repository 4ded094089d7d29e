import { failureOfResult } from "../../../../client/connections/operations/operation-call.ts";
import type {
  TransportAnswer,
  TransportCallOptions,
  TransportRequestOf,
} from "../../../../client/protocol/client-transport.ts";
import { decodeQuery, policyOf } from "../../../../client/protocol/wire-messages.ts";
import { CodecError } from "../../../../wire/codec/codec-error.ts";
import {
  LOCAL_FLAG,
  LOCAL_FRAME,
  type LocalFrameReader,
  type LocalFrameWriter,
} from "../../../../wire/codec/local-frames.ts";
import { decodeSessionResponse } from "../../../../wire/codec/session-response-decoder.ts";
import { Slab } from "../../../../wire/codec/slab.ts";

/** The requests that frames can carry. A read has exactly one key. */
export type FrameRequest = TransportRequestOf<"write" | "read" | "query">;

/** One attempt of a guest's call. */
export interface FrameCall {
  readonly request: FrameRequest;
  readonly options: TransportCallOptions;
  readonly settle: (answer: TransportAnswer | Promise<TransportAnswer>) => void;
  deadlineMs: number;
  /** 0 until the call is sent. */
  id: number;
  onAbort: (() => void) | undefined;
}

const copies = new Slab();

export function payloadOf(request: FrameRequest): Uint8Array {
  if (request.kind === "write") return request.command;
  return request.kind === "read" ? request.keys[0]! : request.query;
}

export function writeCall(
  writer: LocalFrameWriter,
  { id, request, options }: FrameCall,
  payload: Uint8Array,
): void {
  if (request.kind === "write") {
    const flags =
      (request.onOrdered === undefined ? 0 : LOCAL_FLAG.wantsOrdered) |
      (request.keepsOrder ? LOCAL_FLAG.keepsOrder : 0) |
      (request.sendsOnce ? LOCAL_FLAG.sendsOnce : 0) |
      (options.pausedUntilMs === undefined ? 0 : LOCAL_FLAG.defaultTimeout);
    writer.add(LOCAL_FRAME.write, id, options.timeoutMs, flags, payload);
    return;
  }
  const { kind, consistency } = request;
  const frame = kind === "read" ? LOCAL_FRAME.get : LOCAL_FRAME.query;
  const flags = consistency === undefined ? 0 : policyOf(consistency)! + 1;
  writer.add(frame, id, options.timeoutMs, flags, payload);
}

/** Decodes a result or failure frame. Throws if it is malformed. */
export function answerOf(request: FrameRequest, frame: LocalFrameReader): TransportAnswer {
  const { flags, payload } = frame;
  if (frame.kind === LOCAL_FRAME.failure) {
    const [result] = decodeSessionResponse(payload, copies).results;
    if (result?.kind !== "failure") throw new CodecError("frame", "the failure is missing");
    return { kind: "failed", failure: failureOfResult(result) };
  }
  const existed = (flags & LOCAL_FLAG.existed) !== 0;
  if (request.kind === "read")
    return { kind: "answered", result: [existed ? copies.copy(payload) : undefined] };
  if (request.kind === "query")
    return { kind: "answered", result: decodeQuery(copies.copy(payload)) };
  const succeeded = (flags & LOCAL_FLAG.succeeded) !== 0;
  const detail = payload.length === 0 ? undefined : copies.copy(payload);
  return { kind: "answered", result: { succeeded, revision: frame.number, existed, detail } };
}
