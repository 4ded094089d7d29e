import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type ServerResponse } from "node:http";
import { buffer } from "node:stream/consumers";
import { onTestFinished } from "vitest";
import { freePort } from "../../tools/harness/index.ts";

export interface SeenRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  /** Identifies the connection. */
  readonly fromPort: number | undefined;
}

/** Serves HTTP on loopback until the test ends, and records the requests. */
export async function loopbackService(
  respond: (request: SeenRequest, response: ServerResponse) => unknown,
) {
  const requests: SeenRequest[] = [];
  const server = createServer(async (incoming, response) => {
    const { method = "", url = "", headers, socket } = incoming;
    const body = await buffer(incoming).catch(() => Buffer.alloc(0));
    const request = { method, url, headers, body, fromPort: socket.remotePort };
    requests.push(request);
    respond(request, response);
  });
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close().closeAllConnections());
  return { origin: `http://127.0.0.1:${port}`, requests };
}

export function refuse(response: ServerResponse, status: number, code: string, message = ""): void {
  response
    .writeHead(status)
    .end(`<Error><Code>${code}</Code><Message>${message}</Message></Error>`);
}
