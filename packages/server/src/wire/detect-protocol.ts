import { METHODS } from "node:http";
import type { Socket } from "node:net";
import { nodeClock } from "@d-engine/storage";

const requestStarts = METHODS.map((method) => `${method} `);
const startBytesMax = Math.max(...requestStarts.map(({ length }) => length));

/** Whether a connection starts with an HTTP/1.1 request; `undefined` if it is too early to say. */
export function startsHttp1(bytes: Buffer): boolean | undefined {
  const text = bytes.toString("latin1", 0, startBytesMax);
  if (requestStarts.some((start) => text.startsWith(start))) return true;
  return requestStarts.some((start) => start.startsWith(text)) ? undefined : false;
}

/**
 * Reads just enough of a connection to tell HTTP/1.1 from HTTP/2, and puts those bytes back. After `timeoutMs`
 * it closes the connection and reports `timeout`. Garbage counts as HTTP/2, whose preface check rejects it.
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
