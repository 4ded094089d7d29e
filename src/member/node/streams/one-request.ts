import { EngineError } from "../../../base/errors.ts";
import { type ServedCall, type ServeStream, StatusError } from "./served-call.ts";

/**
 * Serves a server-streaming call. `open` handles its single request and returns a cleanup function.
 */
export function afterRequest(
  open: (request: Uint8Array, call: ServedCall) => () => void,
): ServeStream {
  return (call) => {
    let state: "waiting" | "open" | "over" = "waiting";
    let atEnd: (() => void) | undefined;
    return {
      received: (request) => {
        if (state !== "waiting")
          throw new StatusError("INVALID_ARGUMENT", "expected only one request");
        state = "open";
        const close = open(request, call);
        // `open` may have ended the call already.
        if (state === "open") atEnd = close;
        else close();
      },
      inputEnded: () => {
        if (state === "waiting") throw new StatusError("INVALID_ARGUMENT", "no request was sent");
      },
      closed: () => {
        state = "over";
        atEnd?.();
      },
    };
  };
}

/** Maximum number of unsent messages before a slow reader's stream is ended. */
const unsentMessagesMax = 64;

/**
 * Returns a function that sends state updates. That function throws `RATE_LIMITED` if the reader
 * falls behind. Nothing is lost, because a new stream starts with the current state.
 */
export function sendBounded(call: ServedCall): (message: Uint8Array) => void {
  let unsent = 0;
  return (message) => {
    if (unsent >= unsentMessagesMax) {
      throw new EngineError(
        "RATE_LIMITED",
        `client has ${unsentMessagesMax} unread messages; reopen the stream to catch up`,
      );
    }
    unsent += 1;
    call.send(message, () => {
      unsent -= 1;
    });
  };
}
