import type { Socket } from "node:net";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { startsHttp1 } from "../../../wire/rpc/server/preface.ts";

/**
 * Reads just enough of a connection to tell HTTP/1.1 from HTTP/2, and puts those bytes back. After
 * `timeoutMs` it closes the connection and reports `timeout`. Unrecognized bytes are treated as
 * HTTP/2, whose preface check rejects them.
 */
export function detectProtocol(
  socket: Socket,
  timeoutMs: number,
  decide: (protocol: "http1" | "http2" | "timeout") => void,
): void {
  const timer = nodeClock.setTimer(timeoutMs, () => {
    socket.destroy();
    decide("timeout");
  });
  let received: Buffer | undefined;
  const onData = (chunk: Buffer): void => {
    received = received === undefined ? chunk : Buffer.concat([received, chunk]);
    const isHttp1 = startsHttp1(received);
    if (isHttp1 === undefined) return;
    timer.cancel();
    socket.off("data", onData).pause().unshift(received);
    decide(isHttp1 ? "http1" : "http2");
    socket.resume();
  };
  socket.once("close", () => timer.cancel());
  // A failed socket also emits "close".
  socket.on("error", () => undefined);
  socket.on("data", onData);
}
