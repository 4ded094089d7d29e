import type { ChildProcess } from "node:child_process";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { eachLine, parseObject, spawnScript } from "@d-engine/harness";
import { compiled } from "../clients/site.js";
import type { ApplicationOptions } from "./application/application-plan.js";
import type { FeatureOptions } from "./features/feature-plan.js";
import type { PlanOptions } from "./plan.js";
import type { SetbackOptions } from "./setbacks/setback-plan.js";

export type RoundOptions = PlanOptions | FeatureOptions | SetbackOptions;

export interface RoundSetup<Options = RoundOptions> {
  /** The built checkout under test. */
  readonly build: string;
  /** A new folder for the data directory and the journal. */
  readonly folder: string;
  readonly planOptions: Options;
}

export interface ParticipantSetup extends RoundSetup<RoundOptions | ApplicationOptions> {
  readonly mayHost: boolean;
}

type ArgumentsOf<Method> = Method extends (...args: infer Arguments) => unknown ? Arguments : never;
type ResultOf<Method> = Method extends (...args: never) => infer Result ? Awaited<Result> : never;

/** Calls the methods of an object that may be in another process. */
export interface Calls<Role> {
  call<Name extends keyof Role & string>(
    name: Name,
    ...args: ArgumentsOf<Role[Name]>
  ): Promise<ResultOf<Role[Name]>>;
}

export interface Call {
  readonly id: number;
  readonly name: string;
  readonly args: readonly unknown[];
}

export interface Reply {
  readonly id: number;
  readonly result?: unknown;
  readonly error?: string;
}

const script = compiled(join(import.meta.dirname, "participant-main.js"));
const outputCharsMax = 2_000;

/** A child process that shares the round's directory, and runs the `Role` of that round. */
export class ParticipantProcess<Role> implements Calls<Role> {
  /** Whether `kill` was called. */
  isKilled = false;
  readonly #child: ChildProcess;
  readonly #calls = new Map<number, (reply: Reply) => void>();
  readonly #exited: Promise<void>;
  #hasExited = false;
  #nextId = 0;

  /** Calls `onCrash` with the end of the output if the process exits without being killed. */
  constructor(setup: ParticipantSetup, onCrash: (message: string) => void) {
    const child = spawnScript({ execArgs: ["--expose-gc"], script, args: [JSON.stringify(setup)] });
    this.#child = child;
    let output = "";
    eachLine(child.stderr!, (line) => {
      output = `${output}\n${line.slice(0, 300)}`.slice(-outputCharsMax);
    });
    eachLine(child.stdout!, (line) => {
      const reply = parseObject(line) as Reply | undefined;
      if (reply !== undefined) this.#calls.get(reply.id)?.(reply);
    });
    // A write fails only if the process is gone, which ends the call below.
    child.stdin!.on("error", () => undefined);
    this.#exited = new Promise((resolve) => {
      child.once("close", (code, signal) => {
        this.#hasExited = true;
        if (!this.isKilled) onCrash(`process ${this.pid} exited with ${code ?? signal}:${output}`);
        for (const [id, end] of this.#calls) end({ id, error: "the process has exited" });
        resolve();
      });
    });
  }

  get pid(): number {
    return this.#child.pid!;
  }

  /** Calls a method of the participant, once its engine has started. */
  call<Name extends keyof Role & string>(
    name: Name,
    ...args: ArgumentsOf<Role[Name]>
  ): Promise<ResultOf<Role[Name]>> {
    return this.#call(name, args);
  }

  hostPid(): Promise<number | undefined> {
    return this.#call("hostPid", []);
  }

  /** Blocks the event loop, with a computation or a synchronous call. */
  block(forMs: number, computes: boolean): Promise<void> {
    return this.#call("block", [forMs, computes]);
  }

  /** Suspends all threads of the process. */
  async freeze(forMs: number): Promise<void> {
    this.#child.kill("SIGSTOP");
    await sleep(forMs);
    this.#child.kill("SIGCONT");
  }

  #call<Result>(name: string, args: readonly unknown[]): Promise<Result> {
    const id = this.#nextId++;
    return new Promise((resolve, reject) => {
      const end = ({ result, error }: Reply): void => {
        this.#calls.delete(id);
        if (error === undefined) resolve(result as Result);
        else reject(new Error(`${name} failed in process ${this.pid}: ${error}`));
      };
      if (this.#hasExited) return end({ id, error: "the process has exited" });
      this.#calls.set(id, end);
      this.#child.stdin!.write(`${JSON.stringify({ id, name, args } satisfies Call)}\n`);
    });
  }

  /** Sends SIGKILL, and resolves when the process is gone. */
  kill(): Promise<void> {
    this.isKilled = true;
    this.#child.kill("SIGKILL");
    return this.#exited;
  }
}
