import { join } from "node:path";
import type { EngineClient, EngineError, SharedEngine } from "d-engine";
import type { Program } from "./plan.ts";
import type { Scene } from "./scene.ts";
import { Handle } from "./system/handle.ts";
import { runFile } from "./system/loader.ts";
import type { SimulatedProcess } from "./system/process.ts";

type Library = typeof import("d-engine") &
  typeof import("d-engine/coordination") &
  typeof import("d-engine/jobs");

/** How a call has ended. The call of a process that was killed has no result. */
export type Result<T> =
  | { readonly outcome: "done"; readonly value: T }
  | { readonly outcome: "rejected" | "unknown"; readonly value?: undefined };

interface PendingCall {
  readonly what: string;
  readonly sinceMs: number;
}

/** Without troubles, a call ends within this time, even across several takeovers on a busy machine. */
const callMsMax = 4_500;
/** The default `closeTimeoutMs`, and the time for a call. */
const closeMsMax = 5_000 + callMsMax;
const exitMsMax = 1_000;

/** A process that runs a program. It judges the duration and the failure of each call. */
export class AppProcess {
  readonly scene: Scene;
  readonly system: SimulatedProcess;
  readonly program: Program;
  readonly pending = new Set<PendingCall>();
  state: "starting" | "running" | "stopping" | "ended" = "starting";
  onStateChange: (() => void) | undefined;
  /** Set before the program's tasks begin. */
  library!: Library;
  client!: EngineClient;
  engine: SharedEngine | undefined;
  /** When the process was asked to stop, if all were, and nothing else was wrong. */
  cleanStopMs: number | undefined;
  /** When the process began to stop, or ended without that. */
  stoppedMs = Number.POSITIVE_INFINITY;
  /** Keeps the process alive, as its HTTP server would. */
  readonly #server: Handle;
  readonly #sleepers = new Set<() => void>();

  constructor(scene: Scene, system: SimulatedProcess, program: Program) {
    this.scene = scene;
    this.system = system;
    this.program = program;
    this.#server = new Handle(system.main);
    this.#server.isOpen = true;
    system.onEnd = () => {
      this.pending.clear();
      this.#become("ended");
    };
    system.main.runtime.process.on("warning", ({ message }) => this.note(`warning: ${message}`));
  }

  get name(): string {
    return `process ${this.system.pid}`;
  }

  get nowMs(): number {
    return this.system.main.nowMs;
  }

  /** Whether the program should make further calls. */
  get isActive(): boolean {
    return this.state === "running" && !this.scene.isQuiet;
  }

  /** Whether its work must go on. */
  get mustWork(): boolean {
    return this.state === "running" && this.scene.removed !== this.system.machine;
  }

  /** Loads the build in `lib`, starts its engine, and then calls `runTasks`. */
  start(lib: string, dataDir: string, runTasks: () => void): void {
    this.tell(async () => {
      const files = ["index", "coordination", "jobs"].map((name) => join(lib, `${name}.cjs`));
      this.library = Object.assign({}, ...files.map(runFile));
      const log = (message: string): void => {
        this.note(`logs: ${message}`);
        if (/uses feature level 1\d/.test(message)) this.scene.hasExchangesSinceMs ??= this.nowMs;
      };
      const logger = { debug: log, info: log, warn: log, error: log };
      const { settings } = this.program;
      const starting = this.library.SharedEngine.start(dataDir, { ...settings, logger });
      // Such a start fails if it finds no host, even during a takeover.
      const mayFail = () =>
        settings.mayHost === false || this.scene.removed === this.system.machine;
      this.engine = (await this.attempt("start", starting, { mayFail })).value;
      if (this.engine === undefined) return this.system.exit();
      if (this.state === "stopping") return this.#close();
      this.client = this.engine.client();
      this.#become("running");
      void this.engine.closed.then((error) => {
        if (this.library.isEngineError(error, "NODE_REMOVED")) this.stop();
      });
      runTasks();
    });
  }

  /** Like SIGTERM, for a program that closes its engine and lets the process end. */
  stop(): void {
    this.tell(() => {
      if (this.state === "stopping") return;
      this.#become("stopping");
      if (this.engine !== undefined) void this.#close();
    });
  }

  /** Runs `callback` on the main thread, as soon as that is free. */
  tell(callback: () => unknown): void {
    this.system.main.deliver(this.scene.world.nowMs, callback);
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => void this.system.main.addTimer(delayMs, resolve));
  }

  /** Waits for a random time, or until `stir`. Resolves to `isActive`. */
  async idle(meanMs: number): Promise<boolean> {
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        timer.cancelled = true;
        this.#sleepers.delete(wake);
        resolve();
      };
      const timer = this.system.main.addTimer(this.system.random.exponential(meanMs), wake);
      this.#sleepers.add(wake);
    });
    return this.isActive;
  }

  stir(): void {
    this.tell(() => {
      for (const wake of [...this.#sleepers]) wake();
    });
  }

  /** Awaits a call, and reports it if it fails or takes too long without an excuse. */
  async attempt<T>(
    what: string,
    call: Promise<T>,
    limits: { readonly withinMs?: number; mayFail?(error: EngineError): boolean } = {},
  ): Promise<Result<T>> {
    const pending = { what, sinceMs: this.nowMs };
    const { withinMs = callMsMax, mayFail } = limits;
    this.pending.add(pending);
    try {
      return { outcome: "done", value: await call };
    } catch (error) {
      if (!this.library.isEngineError(error)) throw error;
      const text = `${what} failed with ${error.code}: ${error.message}`;
      this.note(text);
      this.scene.count("failed calls");
      if (!mayFail?.(error) && !this.#isExcused(error, pending))
        this.scene.report(
          error.code === "WAIT_TIMEOUT" ? "turns" : "neighbor",
          `${this.name}: ${text}`,
        );
      return { outcome: error.outcome };
    } finally {
      this.pending.delete(pending);
      const calmMs = Math.round(this.scene.troubles.calmMs(pending.sinceMs, this.nowMs));
      const rule = what === "close" ? "stop" : "progress";
      // A member's host may leave first. The guest's calls then end with its own close.
      const isLeftAlone = this.state === "stopping" && this.program.machine !== undefined;
      if (
        calmMs > Math.max(withinMs, isLeftAlone ? closeMsMax : 0) &&
        this.scene.removed !== this.system.machine
      )
        this.scene.report(rule, `${this.name}: ${what} took ${calmMs} ms`);
    }
  }

  note(text: string): void {
    this.scene.note(`${this.name}: ${text}`);
  }

  #isExcused({ outcome }: EngineError, { sinceMs }: PendingCall): boolean {
    const { troubles, lastExitMs, lastFaultMs, removed } = this.scene;
    if (removed === this.system.machine) return true;
    if (this.state === "stopping" || troubles.excuseCall(this.system, sinceMs, this.nowMs))
      return true;
    // The host may have begun to stop some time before the call.
    const changedMs = this.program.machine ? Math.max(lastExitMs, lastFaultMs) : lastExitMs;
    const hostMayHaveChanged = troubles.calmMs(changedMs, sinceMs) < closeMsMax;
    return (
      this.program.settings.exactlyOnce === false && outcome === "unknown" && hostMayHaveChanged
    );
  }

  async #close(): Promise<void> {
    await this.attempt("close", this.engine!.close(), { withinMs: closeMsMax });
    this.#server.isOpen = false;
    const { world, troubles } = this.scene;
    const closedMs = this.nowMs;
    const check = (): void => {
      if (!this.system.isAlive) return;
      if (troubles.calmMs(closedMs, world.nowMs) < exitMsMax) world.schedule(exitMsMax, check);
      else this.scene.report("stop", `${this.name} stays alive after it has closed its engine`);
    };
    world.schedule(exitMsMax, check);
  }

  #become(state: AppProcess["state"]): void {
    this.state = state;
    this.note(state);
    if (state !== "running") {
      this.scene.lastExitMs = this.scene.world.nowMs;
      this.stoppedMs = Math.min(this.stoppedMs, this.scene.world.nowMs);
    }
    this.onStateChange?.();
  }
}
