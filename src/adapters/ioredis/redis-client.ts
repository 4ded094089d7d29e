import { EventEmitter } from "node:events";
import { isEngineError } from "../../base/errors.ts";
import { realTime } from "../../base/timing/real-time.ts";
import { warn } from "../warn.ts";
import { callUser, withCallback } from "./call-user.ts";
import { Connection } from "./connection.ts";
import { onClosed } from "./on-closed.ts";
import { type Options, optionsOf } from "./options.ts";
import { outcomesOf, Pipeline } from "./pipeline.ts";
import type { Reply } from "./reply.ts";
import {
  addAllCommands,
  addCommand,
  argumentOf,
  commandNames,
  errorOf,
  type Request,
  requestOf,
  resultOf,
  SUBMIT,
} from "./request.ts";
import { ScanStream, type ScanStreamOptions } from "./scan-stream.ts";
import type { Source } from "./source.ts";
import { Subscriptions } from "./subscriptions.ts";

type Status = "wait" | "connecting" | "connect" | "ready" | "close" | "reconnecting" | "end";

/** Applications compare these two messages of ioredis. */
const closedMessage = "Connection is closed.";
const subscriberMessage = "Connection in subscriber mode, only subscriber commands may be used";
const forSubscribers = /^(?:p?(?:un)?subscribe|ping|quit)$/;

/** Plays the part of an ioredis object: its options, status and events, and the methods for commands. */
export class RedisClient extends EventEmitter {
  readonly options: Options;
  readonly isCluster = false;
  status: Status = "wait";
  readonly #source: Source;
  readonly #connection: Connection;
  readonly #subscriptions: Subscriptions;
  readonly #scripts = new Set<string>();
  /** Set from `connect` to the end of that connection. */
  #attempt: { reject(error: unknown): void; unlisten?: (() => void) | undefined } | undefined;
  /** Why commands are refused. It is set before `status` changes. */
  #endedBy: (() => unknown) | undefined;

  static {
    addAllCommands(RedisClient.prototype);
    for (const name of ["scan", "hscan", "sscan", "zscan"]) {
      for (const method of [name, `${name}Buffer`]) {
        Reflect.set(RedisClient.prototype, `${method}Stream`, scanStreamMethod(name, method));
      }
    }
  }

  constructor(source: Source, args: readonly unknown[]) {
    super();
    this.options = optionsOf(args);
    this.#source = source;
    this.#subscriptions = new Subscriptions(this, {
      isOpen: () => this.status !== "end",
      onMissed: () => this.#announce("close", "reconnecting", "connecting", "connect", "ready"),
      onEnded: (error) => this.#end(isEngineError(error, "CLOSED") ? undefined : error),
    });
    this.#connection = new Connection({
      ...{ source, subscriptions: this.#subscriptions, scripts: this.#scripts },
      ...{ db: this.options.db, onQuit: () => this.#end() },
    });
    for (const name of Object.keys(this.options.scripts ?? {})) this.defineCommand(name);
    if (!this.options.lazyConnect) this.#connectQuietly();
  }

  get mode(): "normal" | "subscriber" {
    return this.#subscriptions.size > 0 ? "subscriber" : "normal";
  }

  /** Resolves once the client exists. */
  connect(callback?: unknown): Promise<void> {
    const connected = new Promise<void>((resolve, reject) => {
      if (this.#attempt !== undefined) throw new Error("Redis is already connecting/connected");
      const attempt = { reject, unlisten: undefined as (() => void) | undefined };
      [this.#attempt, this.#endedBy, this.status] = [attempt, undefined, "connecting"];
      // The caller adds its listeners first.
      const later = (step: () => void): void =>
        realTime.nextTick(() => this.#attempt === attempt && step());
      later(() => this.#announce("connecting"));
      this.#source.whenOpen(
        ({ client }) =>
          later(() => {
            attempt.unlisten = onClosed(client, () => this.#end());
            resolve();
            this.#announce("connect", "ready");
          }),
        (error) => later(() => this.#end(error)),
      );
    });
    return withCallback(connected, callback);
  }

  /** Refuses further commands. Those that were called before still take effect. */
  disconnect(reconnect = false): void {
    if (!reconnect) this.#end();
  }

  end(): void {
    this.disconnect();
  }

  defineCommand(name: string): void {
    this.#scripts.add(name);
    addCommand(this, name);
  }

  getBuiltinCommands(): string[] {
    return commandNames();
  }

  pipeline(commands?: unknown): Pipeline {
    return this.#pipeline(false, commands);
  }

  /** With `{ pipeline: false }`, this object's own commands are queued until its `exec`. */
  multi(commands?: unknown, options: unknown = commands): unknown {
    if (Object(options).pipeline !== false) return this.#pipeline(true, commands);
    return this[SUBMIT](requestOf("multi", []));
  }

  exec(callback?: unknown): Promise<unknown> {
    return withCallback(this[SUBMIT](requestOf("exec", [])).then(outcomesOf), callback);
  }

  [SUBMIT](request: Request): Promise<unknown> {
    const { stringNumbers = false } = this.options;
    const result = this.#send([request])[0]!.then(
      (reply) => resultOf(request, reply, stringNumbers),
      (error: unknown) => Promise.reject(errorOf(request, error)),
    );
    return withCallback(result, request.callback);
  }

  #pipeline(isTransaction: boolean, commands: unknown): Pipeline {
    const send = (requests: readonly Request[]) => this.#send(requests);
    const setup = { options: this.options, scripts: this.#scripts, send };
    return new Pipeline(setup, isTransaction, commands);
  }

  #send(requests: readonly Request[]): Promise<Reply>[] {
    if (this.status === "wait" && this.#endedBy === undefined) this.#connectQuietly();
    const overflow = this.#connection.overflow();
    const keyPrefix = argumentOf(this.options.keyPrefix);
    return requests.map(({ name: given, args }) => {
      const name = this.#scripts.has(given) ? given : given.toLowerCase();
      // A shutdown often calls `quit` after the engine has closed.
      if (this.#endedBy)
        return name === "quit" ? Promise.resolve("OK") : Promise.reject(this.#endedBy());
      if (overflow !== undefined && name !== "quit") return Promise.reject(overflow);
      if (this.mode === "subscriber") {
        if (!forSubscribers.test(name)) return Promise.reject(new Error(subscriberMessage));
        if (name === "ping") return Promise.resolve(["pong", args[0] ?? ""]);
      }
      const sent = this.#connection.send(name, args, keyPrefix);
      if (name === "quit") this.#endedBy = closedError;
      return sent;
    });
  }

  /** A failure is reported by the `error` event. */
  #connectQuietly(): void {
    this.connect().catch(() => undefined);
  }

  /** Stops if a listener ends the connection. */
  #announce(...statuses: Status[]): void {
    const attempt = this.#attempt;
    for (const status of statuses) {
      if (this.#attempt !== attempt) return;
      this.status = status;
      callUser(() => (status === "reconnecting" ? this.emit(status, 0) : this.emit(status)));
    }
  }

  #end(error?: unknown): void {
    if (this.status === "end") return;
    const attempt = this.#attempt;
    [this.#attempt, this.status] = [undefined, "end"];
    this.#endedBy = error === undefined ? closedError : () => error;
    attempt?.unlisten?.();
    attempt?.reject(this.#endedBy());
    this.#connection.reset();
    this.#subscriptions.close();
    realTime.nextTick(() => {
      if (error !== undefined && this.listenerCount("error") === 0)
        warn("a Redis object has ended, and has no listener for errors", error);
      else if (error !== undefined) this.emit("error", error);
      this.emit("close");
      this.emit("end");
    });
  }
}

function closedError(): Error {
  return new Error(closedMessage);
}

function scanStreamMethod(name: string, method: string) {
  return function (this: RedisClient, ...args: unknown[]): ScanStream {
    const key = name === "scan" ? [] : [args.shift()];
    const step = (rest: unknown[]) =>
      this[SUBMIT](requestOf(name, [...key, ...rest], method !== name));
    return new ScanStream(step, args[0] as ScanStreamOptions | undefined);
  };
}
