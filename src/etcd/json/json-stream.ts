import { CarriedCall } from "../../member/node/streams/carried-call.ts";
import type { HttpCall } from "../../member/node/streams/http-call.ts";
import { type BugListener, isAnswer } from "../../member/node/streams/served-call.ts";
import { type InParts, runToCompletion } from "../../store/kv/parts.ts";
import type { DescMethod } from "../../wire/proto/index.ts";
import { pathOf } from "../../wire/rpc/method-path.ts";
import { httpStatusOf, jsonError } from "./json-errors.ts";
import { type InTurns, JSON_WHOLE_BYTES_MAX, jsonInParts } from "./json-parts.ts";

const contentType = "application/json";

/** Maximum number of messages passed to the service per event-loop iteration. */
export const FED_MESSAGES_MAX = 16;

export interface JsonStreamSetup {
  readonly inTurns: InTurns;
  readonly onBug: BugListener;
}

/** The server side of a stream that sends one line of JSON per message. */
export class JsonStream extends CarriedCall {
  readonly path: string;
  readonly caller: HttpCall["caller"];
  readonly authority: string;
  readonly connection: string;
  readonly headers: HttpCall["headers"];
  readonly #http: HttpCall;
  readonly #method: DescMethod;
  readonly #setup: JsonStreamSetup;
  #isPaused = false;
  #isBroken = false;
  /** Once a result has been sent, the HTTP status is fixed at 200. */
  #hasResult = false;
  /** Wakes up `feed`. */
  #resume: (() => void) | undefined;
  /** The chain of pending writes; `undefined` if there are none. */
  #writing: Promise<void> | undefined;

  constructor(http: HttpCall, method: DescMethod, setup: JsonStreamSetup) {
    super();
    // Use the gRPC path, not the HTTP one: a follower forwards the call to the leader over gRPC.
    this.path = pathOf(method);
    this.caller = http.caller;
    this.authority = http.authority;
    this.connection = http.connection;
    this.headers = http.headers;
    this.#http = http;
    this.#method = method;
    this.#setup = setup;
    http.signal.addEventListener("abort", () => this.#guard(() => this.over()), { once: true });
  }

  /** Feeds the service a few messages at a time, waiting while it is paused. Never rejects. */
  async feed(requests: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<void> {
    try {
      let count = 0;
      for await (const request of requests) {
        if (count > 0 && count % FED_MESSAGES_MAX === 0) await this.#setup.inTurns(oneTurn());
        count += 1;
        while (this.#isPaused && !this.isOver) {
          await new Promise<void>((resolve) => {
            this.#resume = resolve;
          });
        }
        if (this.isOver) return;
        this.received(request);
      }
      this.inputEnded();
    } catch (error) {
      this.#guard(() => this.end(error));
    }
  }

  override over(): void {
    this.#resume?.();
    super.over();
  }

  greet(): void {
    // The response headers are sent with the first message.
  }

  setPaused(paused: boolean): void {
    this.#isPaused = paused;
    if (!paused) this.#resume?.();
  }

  protected write(message: Uint8Array, taken: (() => void) | undefined): void {
    this.#hasResult = true;
    const json = jsonInParts(this.#method.output, message);
    const tell = (result: Buffer): void => {
      this.#http.write(contentType, `{"result":${result}}\n`, taken && (() => this.#guard(taken)));
    };
    if (this.#writing === undefined && message.length <= JSON_WHOLE_BYTES_MAX)
      return tell(runToCompletion(json));
    this.#writeLater(async () => tell(await this.#setup.inTurns(json)));
  }

  protected finish(error: unknown): void {
    if (error !== undefined && !isAnswer(error)) this.#setup.onBug(error, this.path);
    const finish = (): void => {
      if (error !== undefined) {
        const failure = jsonError(error);
        const line = `${JSON.stringify({ error: failure })}\n`;
        if (!this.#hasResult) return this.#http.answer(httpStatusOf(failure), contentType, line);
        this.#http.write(contentType, line);
      }
      this.#http.end();
    };
    if (this.#writing === undefined) finish();
    else this.#writeLater(async () => finish());
  }

  /**
   * Queues a write after the pending ones. It is skipped if the caller has disconnected by then.
   */
  #writeLater(write: () => Promise<void>): void {
    const writing = (this.#writing ?? Promise.resolve()).then(async () => {
      try {
        if (!this.#http.signal.aborted && !this.#isBroken) await write();
      } catch (error) {
        this.#break(error);
      }
      if (this.#writing === writing) this.#writing = undefined;
    });
    this.#writing = writing;
  }

  /** Runs `work` from a callback, where there is no caller to catch an exception. */
  #guard(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#break(error);
    }
  }

  /** Aborts the response, which may be missing a line and so must not appear complete. */
  #break(error: unknown): void {
    this.#isBroken = true;
    this.#setup.onBug(error, this.path);
    this.#http.drop();
    this.#guard(() => this.over());
  }

  protected abandon(): void {
    this.#http.drop();
  }
}

function* oneTurn(): InParts<void> {
  yield;
}
