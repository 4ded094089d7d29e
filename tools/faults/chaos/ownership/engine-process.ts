import { type ChildProcess, spawn } from "node:child_process";
import { readdirSync, readlinkSync } from "node:fs";
import { join } from "node:path";

export interface EngineOptions {
  readonly dataDir: string;
  /** @defaultValue "shared" */
  readonly kind?: "shared" | "embedded" | "threaded";
  readonly settings?: object;
  /** Overrides `process.platform`. */
  readonly platform?: string;
  readonly clockShiftMs?: number;
  readonly user?: { readonly uid: number; readonly gid: number };
  readonly cwd?: string;
  /** A command prefix, such as `unshare --net`. */
  readonly wrapper?: readonly string[];
}

export interface ReportedError {
  readonly code?: string;
  readonly message?: string;
  readonly outcome?: string;
}

/** The child process's operations, with their arguments and results. */
interface Operations {
  start(): undefined;
  hostPid(): number | undefined;
  /** Also writes a checkpoint. */
  saveSnapshot(): undefined;
  put(key: string, value: string, timeoutMs?: number): number;
  get(key: string): string | undefined;
  /** Returns every key with its version. */
  versions(): readonly (readonly [string, number])[];
  lock(name: string, timeoutMs?: number): undefined;
  startWriting(prefix: string, journal: string): undefined;
  exhaustDescriptors(): undefined;
  freeDescriptors(): undefined;
  close(): undefined;
}

interface Message {
  readonly id?: number;
  readonly result?: unknown;
  readonly error?: ReportedError;
  readonly line?: string;
  readonly lostLock?: string;
  readonly closed?: ReportedError;
  readonly atMs?: number;
}

/** Resolves to the same file whether this module runs from source or from `dist`. */
const script = join(
  import.meta.dirname.replace(/[/\\]dist([/\\]ownership)$/, "$1"),
  "engine-main.mjs",
);
const descriptorsMax = 256;

/** The system-wide monotonic clock, used for `beganMs` and `closedAtMs`. */
export function machineMs(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000;
}

/** A child process that runs an engine. Unix only. */
export class EngineProcess implements AsyncDisposable {
  /** The engine's log lines. */
  readonly lines: string[] = [];
  readonly lostLocks: string[] = [];
  /** Set once `engine.closed` has resolved; empty after a clean close. */
  closed: ReportedError | undefined;
  closedAtMs: number | undefined;
  /** Resolves with the exit code or signal. */
  readonly exited: Promise<number | string>;
  readonly #child: ChildProcess;
  readonly #calls = new Map<number, (message: Message) => void>();
  #nextId = 0;
  #hasExited = false;

  constructor({ user, cwd, wrapper = [], ...options }: EngineOptions) {
    const limited = ["-c", `ulimit -n ${descriptorsMax}; exec "$@"`, "sh"];
    const command = [...limited, ...wrapper, process.execPath, script, JSON.stringify(options)];
    this.#child = spawn("/bin/sh", command, {
      ...user,
      cwd,
      stdio: ["ignore", "inherit", "inherit", "ipc"],
      serialization: "advanced",
    });
    this.#child.on("message", (message: Message) => this.#receive(message));
    this.exited = new Promise((resolve) => {
      this.#child.once("exit", (code, signal) => {
        this.#hasExited = true;
        for (const end of this.#calls.values()) end({ error: { code: "EXITED" } });
        resolve(code ?? signal!);
      });
    });
  }

  get pid(): number {
    return this.#child.pid!;
  }

  get hasExited(): boolean {
    return this.#hasExited;
  }

  /** Runs an operation in the child. A rejection carries the original code, message and outcome. */
  call<Name extends keyof Operations>(
    name: Name,
    ...args: Parameters<Operations[Name]>
  ): Promise<ReturnType<Operations[Name]>> {
    const id = this.#nextId++;
    return new Promise((resolve, reject) => {
      const end = ({ result, error }: Message): void => {
        this.#calls.delete(id);
        if (error === undefined) resolve(result as ReturnType<Operations[Name]>);
        else reject(Object.assign(new Error(`${name} failed in process ${this.pid}`), error));
      };
      this.#calls.set(id, end);
      this.#child.send({ id, name, args }, (error) => error && end({ error: { code: "EXITED" } }));
    });
  }

  /** Whether the process has a log file of this directory open, which only a host does. Linux only. */
  hasLogOpen(realDataDir: string): boolean {
    const folder = `/proc/${this.pid}/fd`;
    return (ifAlive(() => readdirSync(folder)) ?? []).some((fd) => {
      const path = ifAlive(() => readlinkSync(join(folder, fd))) ?? "";
      return path.startsWith(`${realDataDir}/log/`) && path.endsWith(".log");
    });
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  /** Ends the process without closing its engine: by going idle, `process.exit` or SIGKILL. */
  end(how: "idle" | "exit" | "kill"): Promise<number | string> {
    if (how === "kill") this.signal("SIGKILL");
    else if (how === "idle") this.#child.disconnect();
    else this.#child.send({ name: "exit" });
    return this.exited;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end("kill");
  }

  #receive(message: Message): void {
    if (message.id !== undefined) this.#calls.get(message.id)?.(message);
    if (message.line !== undefined) this.lines.push(message.line);
    if (message.lostLock !== undefined) this.lostLocks.push(message.lostLock);
    if (message.closed === undefined) return;
    this.closed = message.closed;
    this.closedAtMs = message.atMs;
  }
}

/** The process may exit, or close the descriptor, at any moment. */
function ifAlive<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}
