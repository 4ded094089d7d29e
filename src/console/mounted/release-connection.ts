import type { IncomingMessage, ServerResponse } from "node:http";
import type { Server } from "node:net";
import { realTime } from "../../base/timing/real-time.ts";
import type { EventStream } from "../http/event-stream.ts";

/**
 * `server.close()` waits for every request, and an open page always has one. Node.js has no event
 * for the start of a close, so each open stream checks its server this often.
 */
const checkEveryMs = 250;

/**
 * The application sees a stream only when it is opened, so it must be opened again this often.
 * Otherwise a page would keep receiving keys after its login has ended.
 */
const streamMsMax = 60_000;

/** A server that is handed its connections, as with sticky sessions, never listens at all. */
const listened = new WeakSet<Server>();

interface Http2Request {
  readonly stream?: { readonly session?: { close(): void } };
}

/** Returns a function that says whether the server of this request has begun to close. */
function closingOf({ socket }: IncomingMessage): () => boolean {
  const { server } = socket as { readonly server?: Server };
  if (server?.listening) listened.add(server);
  return () => server !== undefined && listened.has(server) && !server.listening;
}

/** Closes the connection after this response if its server is closing. The page would reuse it. */
export function releaseIfClosing(request: IncomingMessage, response: ServerResponse): void {
  const isClosing = closingOf(request);
  const { socket } = request;
  const session = (request as Http2Request).stream?.session;
  response.once("finish", () => {
    if (!isClosing()) return;
    if (session === undefined) socket.destroySoon();
    else session.close();
  });
}

/** Ends the stream when its server begins to close, and after a minute at the latest. */
export function limitStream(request: IncomingMessage, stream: EventStream): void {
  const isClosing = closingOf(request);
  const endMs = realTime.nowMs() + streamMsMax;
  const check = (): void => {
    if (isClosing()) stream.close();
    else if (realTime.nowMs() >= endMs) {
      stream.send("renew", {});
      stream.close();
    }
  };
  const timer = realTime.setInterval(check, checkEveryMs).unref();
  stream.over.addEventListener("abort", () => realTime.clearInterval(timer), { once: true });
}
