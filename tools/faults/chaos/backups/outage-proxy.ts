import { once } from "node:events";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import { pipeline } from "node:stream";
import { until } from "../../../harness/index.ts";

/** `fails` responds with 5xx. With `losesResponses`, writes take effect and reads work. */
export const OUTAGES = ["refuses", "hangs", "fails", "losesResponses"] as const;
export type Outage = (typeof OUTAGES)[number];

/** An HTTP proxy on loopback that imitates the outages of an S3 service. */
export class OutageProxy {
  /** Requests for which this returns `true` never reach the server. */
  holds: (request: IncomingMessage) => boolean = () => false;
  /** How many requests have met an outage. Refused connections are not counted. */
  disturbed = 0;
  readonly #port: number;
  readonly #serverPort: number;
  readonly #listener = createServer((incoming, response) => this.#serve(incoming, response));
  #outage: Outage | undefined;
  #inFlight = 0;

  /** Listens from the first call of `setOutage` on. */
  constructor(port: number, serverPort: number) {
    this.#port = port;
    this.#serverPort = serverPort;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${this.#port}`;
  }

  /** Starts an outage, or ends it with `undefined`. Requests that were hanging are cut off. */
  async setOutage(outage: Outage | undefined): Promise<void> {
    if (this.#outage === "hangs" && outage !== "hangs") this.cutConnections();
    this.#outage = outage;
    if (outage === "refuses") {
      const closed = new Promise((resolve) => this.#listener.close(resolve));
      this.cutConnections();
      await closed;
    } else if (!this.#listener.listening) {
      await once(this.#listener.listen(this.#port, "127.0.0.1"), "listening");
    }
  }

  /** Lets no more requests through, and resolves once the server has finished the earlier ones. */
  async freeze(): Promise<void> {
    if (this.#outage === undefined || this.#outage === "losesResponses") this.#outage = "hangs";
    await until("the requests to MinIO to end", () => this.#inFlight === 0);
  }

  cutConnections(): void {
    this.#listener.closeAllConnections();
  }

  #serve(incoming: IncomingMessage, response: ServerResponse): void {
    if (this.holds(incoming)) return;
    const outage = this.#outage;
    const isLost = outage === "losesResponses" && incoming.method !== "GET";
    if (outage === undefined || outage === "losesResponses") {
      if (isLost) this.disturbed++;
      this.#forward(incoming, response, isLost);
      return;
    }
    this.disturbed++;
    if (outage !== "fails") return;
    const [status, code] = this.disturbed % 2 === 0 ? [500, "InternalError"] : [503, "SlowDown"];
    incoming.resume().once("end", () => {
      response.writeHead(status).end(`<Error><Code>${code}</Code></Error>`);
    });
  }

  #forward(incoming: IncomingMessage, response: ServerResponse, isLost: boolean): void {
    const { method, url: path, headers } = incoming;
    const server = { host: "127.0.0.1", port: this.#serverPort, agent: false };
    const outgoing = request({ ...server, method, path, headers }, (reply) => {
      if (isLost || response.destroyed) {
        reply.resume();
        response.destroy();
      } else {
        pipeline(reply, response.writeHead(reply.statusCode!, reply.headers), () => undefined);
      }
    });
    this.#inFlight++;
    outgoing.once("close", () => this.#inFlight--);
    // A complete request takes effect even if its sender is killed.
    incoming.once("close", () => {
      if (!incoming.readableEnded) outgoing.destroy();
    });
    incoming.pipe(outgoing).on("error", () => response.destroy());
  }
}
