import type { IncomingMessage, ServerResponse } from "node:http";
import { realTime } from "@d-engine/core";
import type { AdminSite, Logger } from "@d-engine/server";
import type { Call } from "./api/call.js";
import type { Asset } from "./assets.js";
import { sendBody, sendJson } from "./http/answer.js";
import { CallBudget } from "./http/call-budget.js";
import { checkCall, checkHost } from "./http/checks.js";
import { EventStream } from "./http/event-stream.js";
import { parsedJson, readJson } from "./http/read-json.js";
import { HttpRefusal, refusalOf } from "./http/refusal.js";

export interface SiteSetup<Context> {
  readonly assets: ReadonlyMap<string, Asset>;
  readonly calls: ReadonlyMap<string, Call<Context>>;
  /** The host names that requests may use, besides IP addresses and `localhost`. */
  readonly names: ReadonlySet<string> | "any";
  /** Throws for a stranger. Runs before the call is counted, so that strangers use no budget. */
  readonly authenticate?: (request: IncomingMessage) => void;
  /** Returns the context of a call, or throws if the call is not allowed. */
  readonly admit: (request: IncomingMessage, call: Call<Context>) => Context | Promise<Context>;
  /** Called when a stream has been opened. */
  readonly onStream?: (request: IncomingMessage, stream: EventStream) => void;
  readonly logger: Pick<Logger, "error">;
}

/** Serves the page and its API, with the checks and limits that apply to every console. */
export class Site<Context> implements AdminSite {
  readonly #setup: SiteSetup<Context>;
  readonly #budget = new CallBudget(() => realTime.nowMs());
  readonly #streams = new Set<EventStream>();

  constructor(setup: SiteSetup<Context>) {
    this.#setup = setup;
  }

  has(path: string): boolean {
    return this.#setup.assets.has(path) || this.#setup.calls.has(path);
  }

  /** `body` is used if the request has already been read, as an application's parser does. */
  answer(request: IncomingMessage, response: ServerResponse, path: string, body?: unknown): void {
    this.#answer(request, response, path, body).catch((error: unknown) => {
      const refusal = refusalOf(error);
      if (refusal === undefined) {
        this.#setup.logger.error(`request to ${path} failed because of a bug in d-engine`, {
          error,
        });
      }
      if (response.headersSent || response.destroyed) return void response.destroy();
      // Close the connection instead of reading the rest of a rejected body.
      if (!request.complete && request.httpVersionMajor < 2)
        response.setHeader("connection", "close");
      for (const [name, value] of Object.entries(refusal?.headers ?? {})) {
        response.setHeader(name, value);
      }
      const bug = {
        code: "BUG",
        message: "this is a bug in d-engine; see the server's log for details",
      };
      sendJson(response, refusal?.status ?? 500, refusal?.body ?? { ...bug, outcome: "unknown" });
    });
  }

  close(): void {
    for (const stream of this.#streams) stream.close();
  }

  async #answer(
    request: IncomingMessage,
    response: ServerResponse,
    path: string,
    body: unknown,
  ): Promise<void> {
    if (this.#setup.names !== "any") checkHost(request, this.#setup.names);
    const call = this.#setup.calls.get(path);
    if (call === undefined) return this.#sendAsset(request, response, path);
    checkCall(request);
    this.#setup.authenticate?.(request);
    this.#budget.takeCall();
    const context = await this.#setup.admit(request, call);
    const fields = request.readableEnded ? parsedJson(body) : await readJson(request);
    if (call.kind === "answer") {
      sendJson(response, 200, await call.run(fields, context));
      return;
    }
    // The client may have left during a login check. Nothing would then end the stream.
    if (request.socket.destroyed) return;
    this.#budget.checkStreams();
    const begin = call.open(fields, context);
    const stream = new EventStream(response);
    this.#budget.takeStream(stream.over);
    this.#streams.add(stream);
    stream.over.addEventListener("abort", () => this.#streams.delete(stream), { once: true });
    begin(stream);
    if (!stream.over.aborted) this.#setup.onStream?.(request, stream);
  }

  #sendAsset({ method }: IncomingMessage, response: ServerResponse, path: string): void {
    if (method !== "GET" && method !== "HEAD") {
      throw new HttpRefusal(405, "only GET and HEAD are allowed", { allow: "GET, HEAD" });
    }
    const asset = this.#setup.assets.get(path);
    if (asset !== undefined) sendBody(response, 200, asset.contentType, asset.body);
  }
}
