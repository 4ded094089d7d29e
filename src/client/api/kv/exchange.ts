import { EngineError } from "../../../base/errors.ts";
import type { CancelSignal } from "../../../base/ports/cancel-signal.ts";
import {
  type ExchangeCommand,
  type ExchangeResult,
  exchangeResultIn,
} from "../../../wire/codec/exchange.ts";
import { encodeExchangeWrite } from "../../../wire/codec/exchange-encoder.ts";
import type { CallOptions } from "../client-types.ts";
import { encodingFailure } from "./encoding-client.ts";
import type { WritePort } from "./kv-port.ts";

/** An exchange whose keys and values are ordinary text. @internal */
export type Exchange = ExchangeCommand<string>;

/** The result of an exchange. If `succeeded` is false, it has done nothing. @internal */
export interface Exchanged {
  readonly succeeded: boolean;
  readonly revision: number;
  readonly detail: ExchangeResult;
}

/**
 * Sends an exchange. It is applied exactly once if `client` is a session, and otherwise sent once.
 * @internal
 */
export async function exchange(
  client: WritePort,
  command: Exchange,
  options?: { readonly timeoutMs?: number; readonly signal?: CancelSignal },
): Promise<Exchanged> {
  let bytes: Buffer;
  try {
    bytes = Buffer.from(encodeExchangeWrite(command), "latin1");
  } catch (error) {
    throw encodingFailure(error);
  }
  const bounds = options as CallOptions | undefined;
  const outcome = await client.carry(
    new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length),
    command.waitMs === 0 ? bounds : { ...bounds, mayBeHeld: true },
  );
  const detail = exchangeResultIn(outcome.detail);
  if (detail !== undefined)
    return { succeeded: outcome.succeeded, revision: outcome.revision, detail };
  const message = "the response to an exchange has no result";
  throw new EngineError("INVALID_RESPONSE", message, { outcome: "unknown" });
}
