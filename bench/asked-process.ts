import { type ChildProcess, fork } from "node:child_process";

/** The child's response to a request. `failed` carries the stack trace. */
export type ChildAnswer<Answer> =
  | { readonly kind: "done"; readonly answer: Answer }
  | { readonly kind: "failed"; readonly reason: string };

/**
 * A child process that handles one request at a time. It isolates a measurement from the garbage of
 * other measurements. The child calls `answerRequests`.
 */
export class AskedProcess<Request, Answer> {
  readonly name: string;
  readonly #child: ChildProcess;

  /** `program` is the path of a compiled module that calls `answerRequests`. */
  constructor(name: string, program: string, execArgv: readonly string[] = []) {
    this.name = name;
    this.#child = fork(program, { execArgv: [...execArgv] });
  }

  get pid(): number {
    if (this.#child.pid === undefined) throw new Error(`${this.name} failed to start`);
    return this.#child.pid;
  }

  /** Rejects if the child fails or exits. Only one request may be in flight. */
  ask(request: Request): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const ended = (code: number | null) =>
        reject(new Error(`${this.name} exited with code ${code}`));
      this.#child.once("exit", ended);
      this.#child.once("message", (answer: ChildAnswer<Answer>) => {
        this.#child.off("exit", ended);
        if (answer.kind === "done") resolve(answer.answer);
        else reject(new Error(`${this.name}: ${answer.reason}`));
      });
      this.#child.send(request as object);
    });
  }

  /** Closes the IPC channel and waits for the child to exit. */
  async end(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const exited = new Promise((resolve) => this.#child.once("exit", resolve));
    if (this.#child.connected) this.#child.disconnect();
    await exited;
  }

  kill(): void {
    this.#child.kill("SIGKILL");
  }
}

/** Returns the flags that make a process write its CPU profile to `folder` when it ends. */
export function profilingFlags(name: string, folder: string | undefined): string[] {
  if (folder === undefined) return [];
  const file = `${name.replaceAll(/\W+/g, "-")}.cpuprofile`;
  return ["--cpu-prof", `--cpu-prof-dir=${folder}`, `--cpu-prof-name=${file}`];
}

/** Runs in the child: responds with the result of `handle` until the parent disconnects. */
export function answerRequests<Request, Answer>(
  handle: (request: Request) => Promise<Answer>,
): void {
  const failed = (error: unknown): ChildAnswer<Answer> => ({
    kind: "failed",
    reason: error instanceof Error ? (error.stack ?? error.message) : String(error),
  });
  process.on("message", (request: Request) => {
    handle(request)
      .then((answer): ChildAnswer<Answer> => ({ kind: "done", answer }), failed)
      .then((answer) => process.send?.(answer));
  });
  process.on("disconnect", () => process.exit());
}
