import { type ChildProcess, spawn } from "node:child_process";

const outputCharsMax = 64 * 1024;

/** Whether a bug is found must not depend on the seed, or on which tests have their turn in CI. */
const sameInEveryRun = { SEED: "1", THOROUGH: "true", CI: undefined, BEFORE_RELEASE: undefined };

export interface ChildOptions {
  readonly cwd: string;
  /** The process group is killed after this time. */
  readonly timeoutMs: number;
}

export interface ChildEnd {
  /** `undefined` if the process was killed. */
  readonly code: number | undefined;
  /** The last 65,536 characters of output. */
  readonly output: string;
}

/** Runs Node.js with `args` to completion, with a timeout because a mutant may hang. */
export function runNode(
  args: readonly string[],
  { cwd, timeoutMs }: ChildOptions,
): Promise<ChildEnd> {
  // Own process group, so that its workers can be killed with it.
  const child = spawn(process.execPath, args, {
    cwd,
    env: { ...process.env, ...sameInEveryRun },
    detached: true,
    stdio: ["ignore", "pipe", "pipe"],
  });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8");
    stream.on("data", (text: string) => {
      output = (output + text).slice(-outputCharsMax);
    });
  }
  return new Promise((resolve, reject) => {
    const end = killOnExit(child);
    const timer = setTimeout(end, timeoutMs);
    child.once("error", reject);
    child.once("close", (code) => {
      clearTimeout(timer);
      process.off("exit", end);
      resolve({ code: code ?? undefined, output });
    });
  });
}

/** Kills `child`'s process group when this process exits. The returned function kills it now. */
export function killOnExit(child: ChildProcess): () => void {
  const end = (): void => {
    if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
    process.kill(-child.pid, "SIGKILL");
  };
  process.once("exit", end);
  return end;
}
