import type { CallChannel, CallStart } from "../../wire/rpc/call-types.ts";
import { failureOfStatus } from "./call-failure.ts";
import type { TransportFailure } from "./client-transport.ts";

/** A unary request to one node. */
export interface UnaryRequest extends CallStart {
  /** Used in error messages. */
  readonly address: string;
  readonly body: Uint8Array;
  readonly signal?: AbortSignal | undefined;
}

/** Makes a unary call. Resolves to the response bytes or a failure. Never rejects. */
export function askNode(
  channel: CallChannel,
  question: UnaryRequest,
): Promise<Uint8Array | TransportFailure> {
  const { address, body, signal } = question;
  return new Promise((resolve) => {
    const onAbort = (): void => cancel();
    const cancel = channel.ask(question, body, (answer) => {
      signal?.removeEventListener("abort", onAbort);
      if (answer instanceof Uint8Array) {
        resolve(answer);
        return;
      }
      const failure = failureOfStatus(address, answer, body.length);
      const { message } = failure;
      resolve(signal?.aborted === true ? { kind: "aborted", message } : failure);
    });
    signal?.addEventListener("abort", onAbort, { once: true });
  });
}
