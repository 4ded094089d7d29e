import type { Logger } from "../base/ports/logger.ts";
import { realTime } from "../base/timing/real-time.ts";
import type { Call, StoreContext } from "./api/call.ts";
import { withoutWrites } from "./api/read-only.ts";
import type { ConsoleLevel } from "./api-types.ts";
import type { PageFiles } from "./assets.ts";
import { jsonReply, POLL_REPLY, type Reply, replyOf, textReply } from "./http/answer.ts";
import { CallBudget } from "./http/call-budget.ts";
import { checkCall, checkHost } from "./http/checks.ts";
import type { EventStream } from "./http/event-stream.ts";
import type { Exchange } from "./http/exchange.ts";
import { HttpRefusal, refusalOf } from "./http/refusal.ts";

/** Decides what one request may do. */
export interface Guard<Context> {
  /** The host names that the request may use, besides IP addresses and `localhost`. */
  readonly names: ReadonlySet<string> | "any";
  /** Throws for a stranger. Runs before the call is counted, so that strangers use no budget. */
  readonly authenticate?: (exchange: Exchange) => void;
  /** Returns the context of a call, or throws if the call is not allowed. */
  readonly admit: (call: Call<Context>) => Context | Promise<Context>;
  /** Called when a stream has been opened. */
  readonly onStream?: (stream: EventStream) => void;
  readonly logger: Pick<Logger, "error">;
}

/** Private, because the application's login may add a cookie to the response. */
const immutable = { "cache-control": "private, max-age=31536000, immutable" };

/** Serves the page and its API, with the checks and limits that apply to every console. */
export class Site<Context extends StoreContext & { readonly level: ConsoleLevel }> {
  readonly #files: PageFiles;
  readonly #calls: ReadonlyMap<string, Call<Context>>;
  readonly #budget = new CallBudget(() => realTime.nowMs());
  readonly #streams = new Set<EventStream>();

  constructor(files: PageFiles, calls: ReadonlyMap<string, Call<Context>>) {
    this.#files = files;
    this.#calls = calls;
  }

  has(path: string): boolean {
    return path === "/" || this.#callAt(path) !== undefined;
  }

  answer(exchange: Exchange, path: string, guard: Guard<Context>): void {
    this.#answer(exchange, path, guard).catch((error: unknown) => {
      const refusal = refusalOf(error);
      if (refusal) return exchange.send(jsonReply(refusal.status, refusal.body, refusal.headers));
      guard.logger.error(`request to ${path} failed because of a bug in d-engine`, { error });
      const message = "this is a bug in d-engine; see the server's log for details";
      exchange.send(jsonReply(500, { code: "BUG", message, outcome: "unknown" }));
    });
  }

  close(): void {
    for (const stream of this.#streams) stream.close();
  }

  /** Some applications add a slash to every path. */
  #callAt(path: string): Call<Context> | undefined {
    return this.#calls.get(path.replace(/\/$/, ""));
  }

  async #answer(exchange: Exchange, path: string, guard: Guard<Context>): Promise<void> {
    if (guard.names !== "any") checkHost(exchange, guard.names);
    const call = this.#callAt(path);
    if (call === undefined) return exchange.send(this.#fileFor(exchange));
    checkCall(exchange);
    guard.authenticate?.(exchange);
    this.#budget.takeCall();
    const admitted = await guard.admit(call);
    // Neither a wrong label on a call nor a lax guard is enough to let a read-only console write.
    const mayWrite = admitted.level === "full" && call.from === "full";
    const context = mayWrite ? admitted : withoutWrites(admitted);
    const fields = await exchange.readFields();
    if (call.kind === "answer") {
      return exchange.send(jsonReply(200, await call.run(fields, context)));
    }
    const { events } = exchange;
    if (events === undefined) return exchange.send(POLL_REPLY);
    // The client may have left during a login check. Nothing would then end the stream.
    if (events.isGone()) return;
    this.#budget.checkStreams();
    const begin = call.open(fields, context);
    const stream = events.open();
    this.#budget.takeStream(stream.over);
    this.#streams.add(stream);
    stream.over.addEventListener("abort", () => this.#streams.delete(stream), { once: true });
    begin(stream);
    if (!stream.over.aborted) guard.onStream?.(stream);
  }

  /**
   * The page names its files in the query. No relative path would work both with and without a
   * trailing slash, and proxies and routers can hide from us which one the browser has used.
   */
  #fileFor({ method, query }: Exchange): Reply {
    if (method !== "GET" && method !== "HEAD") {
      throw new HttpRefusal(405, "only GET and HEAD are allowed", { allow: "GET, HEAD" });
    }
    const name = new URLSearchParams(query).get("asset");
    if (name === null) return replyOf(200, "text/html; charset=utf-8", this.#files.html);
    const asset = this.#files.assets.get(name);
    return asset === undefined
      ? textReply(404, "this version of the console has no such file; reload the page")
      : replyOf(200, asset.contentType, asset.body, immutable);
  }
}
