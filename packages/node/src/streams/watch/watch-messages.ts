import { sessionNumberOf } from "@d-engine/client/internal";
import type { EngineError } from "@d-engine/core";
import { create, kvService, toBinary } from "@d-engine/proto";

type Response = kvService.WatchStreamResponse["response"];

/** Encodes the `KvService.Watch` response that confirms the creation of watch `id`. */
export function encodeCreated(id: bigint, revision: number): Uint8Array {
  const value = create(kvService.WatchCreatedSchema, { revision: BigInt(revision) });
  return encode(id, { case: "created", value });
}

export function encodeProgress(id: bigint, revision: number): Uint8Array {
  return encode(id, { case: "progress", value: BigInt(revision) });
}

/** `error` is `undefined` if the client canceled the watch itself. */
export function encodeCanceled(id: bigint, error: EngineError | undefined): Uint8Array {
  const { code, message, oldestRevision } = error ?? {};
  const value = create(kvService.WatchCanceledSchema, {
    code: code === undefined ? 0 : sessionNumberOf(code),
    message: message ?? "",
    compactRevision: BigInt(oldestRevision ?? 0),
  });
  return encode(id, { case: "canceled", value });
}

function encode(id: bigint, response: Response): Uint8Array {
  const message = create(kvService.WatchStreamResponseSchema, { id, response });
  return toBinary(kvService.WatchStreamResponseSchema, message);
}
