import type { Socket } from "node:net";
import { EngineError, silentLogger } from "@d-engine/core";
import {
  DeadGuests,
  type GuestDirectory,
  HostSocket,
  localPortName,
} from "@d-engine/server/internal";
import { socketBehind } from "../../../../storage/src/index.js";
import { lockDirectory } from "../../../../storage/src/internal.js";
import type { ElectionDeps } from "../election-deps.js";
import type { ModelProcess } from "./model-process.js";

const againMs = 20;

type Engine = Awaited<ReturnType<ElectionDeps["startEngine"]>>;

/** A log that stores one counter and detects concurrent writers. */
export class ModelLog {
  stored = 0;
  acknowledged = 0;
  /** The first invariant violation found, if any. */
  broken: string | undefined;
  readonly #answers = new Set<number>();
  readonly #openIn = new Set<ModelProcess>();

  /** The live processes that have the log open, including frozen ones. */
  get hosts(): readonly ModelProcess[] {
    return [...this.#openIn].filter(({ state }) => state !== "dead");
  }

  open(process: ModelProcess): number {
    const [other] = this.hosts;
    if (other !== undefined) {
      this.#break(`process ${process.pid} opened the log while process ${other.pid} had it open`);
    }
    this.#openIn.add(process);
    return this.stored;
  }

  close(process: ModelProcess): void {
    this.#openIn.delete(process);
  }

  write(process: ModelProcess, count: number): void {
    this.mustHost(process);
    this.stored = count;
  }

  acknowledge(count: number): void {
    if (this.#answers.has(count)) this.#break(`two callers received the count ${count}`);
    if (count > this.stored) this.#break(`count ${count} was acknowledged but is not in the log`);
    this.#answers.add(count);
    this.acknowledged += 1;
  }

  mustHost(process: ModelProcess): void {
    if (!this.#openIn.has(process))
      this.#break(`process ${process.pid} responded without being the host`);
  }

  #break(rule: string): void {
    this.broken ??= rule;
  }
}

/** The model engine's only operation: increments a counter and returns the new value. */
export interface Counter {
  add(): Promise<number>;
}

/**
 * A counter that starts up in the same order as `EmbeddedEngine` (lock, log, socket) and shuts down
 * in reverse.
 */
export class ModelEngine implements Counter {
  readonly closed: Promise<Error | undefined>;
  readonly #process: ModelProcess;
  readonly #log: ModelLog;
  readonly #connections = new Set<Socket>();
  #count = 0;
  #last: Promise<unknown> = Promise.resolve();
  #isClosing = false;
  #onClosed: ((failure?: Error) => void) | undefined;
  #closing: Promise<void> | undefined;
  #release: () => Promise<void> = async () => undefined;
  #socket: HostSocket | undefined;
  #guests: DeadGuests | undefined;

  constructor(process: ModelProcess, log: ModelLog) {
    this.#process = process;
    this.#log = log;
    this.closed = new Promise((resolve) => {
      this.#onClosed = resolve;
    });
  }

  async start(directory: string, signal: AbortSignal): Promise<void> {
    const { system } = this.#process;
    const takeKernelLock = () => this.#process.takeKernelLock();
    const outcome = await lockDirectory(directory, { system, takeKernelLock });
    if (outcome.kind === "held") throw new EngineError("DATA_DIR_LOCKED", `${outcome.holder}`);
    this.#release = () => outcome.lock.release();
    this.#count = await this.#process.call(() => this.#log.open(this.#process));
    const server = system.net.createServer((socket) => this.#accept(socket));
    this.#socket = await HostSocket.open(directory, server, system);
    const revoke = async (): Promise<void> => undefined;
    this.#guests = new DeadGuests({
      lockDirectory: directory,
      revoke,
      logger: silentLogger,
      system,
    });
    this.#guests.look();
    if (!signal.aborted) return;
    await this.close();
    throw signal.reason;
  }

  client(): Counter {
    return this;
  }

  /** Serializes increments and resolves once the new value is in the log. */
  add(): Promise<number> {
    if (this.#isClosing) return Promise.reject(new EngineError("CLOSED", "the engine is closed"));
    const count = ++this.#count;
    const written = this.#last.then(async () => {
      await this.#process.call(() => this.#log.write(this.#process, count));
      return count;
    });
    this.#last = written;
    return written;
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    await this.#socket!.removeName();
    const stopped = this.#socket!.close();
    this.#isClosing = true;
    await this.#last.catch(() => undefined);
    for (const socket of this.#connections) socket.destroy();
    await stopped;
    this.#guests!.close();
    await this.#process.call(() => this.#log.close(this.#process));
    await this.#release();
    this.#onClosed!();
  }

  /** Simulates a disk failure: releases the directory first, then closes the socket. */
  async fail(): Promise<void> {
    if (this.#closing !== undefined || this.#socket === undefined) return;
    this.#isClosing = true;
    this.#closing = this.closed.then(() => undefined);
    await this.#last.catch(() => undefined);
    this.#guests!.close();
    await this.#process.call(() => this.#log.close(this.#process));
    await this.#release();
    const stopped = this.#socket.close();
    for (const socket of this.#connections) socket.destroy();
    await stopped;
    this.#onClosed!(new Error("the disk has failed"));
  }

  #accept(socket: Socket): void {
    this.#connections.add(socket);
    socket.on("error", () => socket.destroy());
    socket.on("close", () => {
      this.#connections.delete(socket);
      this.#guests?.look();
    });
    socket.on("data", (request: string) => {
      const asked = request === "add" ? this.add() : this.#who();
      asked.then(
        (answer) => this.#answer(socket, answer),
        () => socket.destroy(),
      );
    });
  }

  async #who(): Promise<number> {
    if (this.#isClosing) throw new EngineError("CLOSED", "the engine is closed");
    return this.#process.pid;
  }

  #answer(socket: Socket, what: number): void {
    this.#log.mustHost(this.#process);
    socket.write(`${what}`);
  }
}

/** Creates a process's dependencies, with the model replacing the engine and gRPC. */
export function modelDeps(process: ModelProcess, log: ModelLog): ElectionDeps {
  return {
    clock: process.system.clock,
    startEngine: async (config, signal) => {
      const engine = new ModelEngine(process, log);
      await engine.start(`${config.dataDir}/lock`, signal);
      return engine as unknown as Engine;
    },
    openDirectory: async (path) => {
      const lockDirectory = `${path}/lock`;
      const client = (timeoutMs: number) =>
        new ModelGuest(process, `${lockDirectory}/${localPortName}`, timeoutMs);
      // The model's directory is never deleted or moved.
      return {
        ref: { realPath: path, id: path },
        lockDirectory,
        system: process.system,
        link: { client } as unknown as GuestDirectory["link"],
        pinStore: () => undefined,
        identity: () => Promise.resolve(undefined),
        assertUnchanged: () => undefined,
        close: () => undefined,
      };
    },
  };
}

/** A client of the current host that reuses its connection and makes one call at a time. */
export class ModelGuest implements Counter {
  readonly #process: ModelProcess;
  readonly #path: string;
  readonly #timeoutMs: number;
  #socket: Socket | undefined;
  #onAnswer: (answer: string | undefined) => void = () => undefined;

  constructor(process: ModelProcess, path: string, timeoutMs: number) {
    this.#process = process;
    this.#path = path;
    this.#timeoutMs = timeoutMs;
  }

  /** If this rejects, the outcome is unknown. */
  add(): Promise<number> {
    return this.#ask("add", this.#timeoutMs);
  }

  /** Retries until the host responds or the timeout expires. */
  async refresh(): Promise<number> {
    const { clock } = this.#process.system;
    const untilMs = clock.nowMs() + this.#timeoutMs;
    for (;;) {
      try {
        return await this.#ask("who", untilMs - clock.nowMs());
      } catch (error) {
        if (clock.nowMs() + againMs >= untilMs) throw error;
        await new Promise<void>((done) => clock.setTimer(againMs, done));
      }
    }
  }

  async close(): Promise<void> {
    this.#socket?.destroy();
  }

  async #ask(request: "who" | "add", timeoutMs: number): Promise<number> {
    const { clock } = this.#process.system;
    const socket = this.#socket ?? (await this.#connect());
    return await new Promise((resolve, reject) => {
      const timer = clock.setTimer(timeoutMs, () => socket.destroy());
      this.#onAnswer = (answer) => {
        timer.cancel();
        if (answer === undefined) reject(new Error("no response from the host"));
        else resolve(Number(answer));
      };
      socket.write(request);
    });
  }

  async #connect(): Promise<Socket> {
    const { system } = this.#process;
    const socket = system.net.connect(await socketBehind(this.#path, system));
    socket.on("data", (answer) => this.#onAnswer(`${answer}`));
    socket.on("close", () => {
      this.#socket = undefined;
      this.#onAnswer(undefined);
    });
    await new Promise<void>((resolve, reject) => {
      socket.on("error", reject);
      socket.on("connect", resolve);
    });
    this.#socket = socket;
    return socket;
  }
}
