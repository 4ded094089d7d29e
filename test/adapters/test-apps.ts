import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";

export type Middleware = (
  request: IncomingMessage,
  response: ServerResponse,
  next: (error?: unknown) => void,
) => void;

/** Requests a path and returns the response body and the cookie to send next. */
export type Ask = (
  path: string,
  cookie?: string,
) => Promise<{ readonly text: string; readonly cookie: string }>;

/** Minimal HTTP servers that each run one middleware the way Express would. */
export class TestApps {
  readonly #servers: Server[] = [];

  async serve(
    middleware: Middleware,
    answer: (request: IncomingMessage, response: ServerResponse) => void,
  ): Promise<Ask> {
    const server = createServer((request, response) => {
      middleware(request, response, (error) => {
        if (error === undefined) answer(request, response);
        else Object.assign(response, { statusCode: 500 }).end(String(error));
      });
    });
    this.#servers.push(server);
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    return async (path, sent = "") => {
      const answered = await fetch(`http://127.0.0.1:${port}${path}`, {
        headers: { cookie: sent },
      });
      const [set = sent] = answered.headers.getSetCookie();
      return { text: await answered.text(), cookie: set.split(";")[0] ?? "" };
    };
  }

  close(): void {
    for (const server of this.#servers) server.close();
  }
}
