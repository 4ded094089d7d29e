import { readdirSync, readlinkSync } from "node:fs";
import { join } from "node:path";
import { CalledProcess } from "../../../harness/index.ts";
import type { ReportedError } from "../../../harness/serve-calls.ts";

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

/** What the child sends besides its replies. */
interface Message {
  readonly line?: string;
  readonly lostLock?: string;
  readonly closed?: ReportedError;
  readonly atMs?: number;
}

const script = join(import.meta.dirname, "engine-main.mjs");
const descriptorsMax = 256;

/** A child process that runs an engine. Unix only. */
export class EngineProcess extends CalledProcess<Operations> {
  /** The engine's log lines. */
  readonly lines: string[] = [];
  readonly lostLocks: string[] = [];
  /** Set once `engine.closed` has resolved; empty after a clean close. */
  closed: ReportedError | undefined;
  closedAtMs: number | undefined;

  constructor({ user, cwd, wrapper = [], ...options }: EngineOptions) {
    const limited = ["/bin/sh", "-c", `ulimit -n ${descriptorsMax}; exec "$@"`, "sh"];
    const prefix = [...limited, ...wrapper];
    super({
      ...user,
      cwd,
      prefix,
      script,
      args: [JSON.stringify(options)],
      onStderr: console.error,
    });
    this.child.on("message", (message: Message) => this.#receive(message));
  }

  /** Whether the process has a log file of this directory open, which only a host does. Linux only. */
  hasLogOpen(realDataDir: string): boolean {
    const folder = `/proc/${this.pid}/fd`;
    return (ifAlive(() => readdirSync(folder)) ?? []).some((fd) => {
      const path = ifAlive(() => readlinkSync(join(folder, fd))) ?? "";
      return path.startsWith(`${realDataDir}/log/`) && path.endsWith(".log");
    });
  }

  /**
   * Ends the process without closing its engine: by going idle, `process.exit` or SIGKILL. Resolves
   * with the exit code or signal.
   */
  async end(how: "idle" | "exit" | "kill"): Promise<number | string> {
    if (how === "kill") this.signal("SIGKILL");
    else if (how === "idle") this.child.disconnect();
    else this.child.send({ name: "exit", args: [] });
    const { status, signal } = await this.exited;
    return status ?? signal!;
  }

  /** Tests compare the engine's own message. */
  protected override messageOf(_name: string, { message = "" }: ReportedError): string {
    return message;
  }

  #receive(message: Message): void {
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
