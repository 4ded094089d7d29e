import { ENGINE_ERRORS, EngineError, isEngineError } from "../../../base/errors.ts";
import { WIRE_ERRORS } from "../../../client/protocol/wire-errors.ts";
import { client, create, toBinary, error as wire } from "../../../wire/proto/index.ts";
import type { Answer } from "../streams/served-call.ts";

/**
 * Encodes an error as a `ClientResponse`. Rethrows errors that must be sent as a gRPC status: bugs,
 * codes without a wire number, and writes with an unknown outcome whose code would suggest that
 * they had no effect.
 */
export function errorAnswer(thrown: unknown, operation: "read" | "write"): Answer {
  if (!isEngineError(thrown)) throw thrown;
  if (operation === "write" && thrown.outcome === "unknown" && !codeSaysUnknown(thrown)) {
    throw new EngineError("OUTCOME_UNKNOWN", thrown.message, { cause: thrown });
  }
  const { number } = WIRE_ERRORS[thrown.code];
  if (number === undefined) throw thrown;
  const { leader, retryAfterMs } = thrown;
  const metadata = create(wire.ErrorMetadataSchema, {
    debugMessage: thrown.message,
    ...(leader === undefined ? {} : { leaderId: String(leader.leaderId) }),
    ...(leader === undefined || leader.address === "" ? {} : { leaderAddress: leader.address }),
    ...(retryAfterMs === undefined ? {} : { retryAfterMs: BigInt(Math.ceil(retryAfterMs)) }),
  });
  const response = create(client.ClientResponseSchema, { error: number, metadata });
  return { body: toBinary(client.ClientResponseSchema, response), leader };
}

/** Whether the error code alone implies an unknown outcome. */
function codeSaysUnknown(error: EngineError): boolean {
  return ENGINE_ERRORS[error.code].outcome === "unknown";
}
