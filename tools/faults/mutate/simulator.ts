import { type ChildProcess, fork } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { killOnExit } from "./child.js";

/** A seed takes about a second on a busy machine. */
const seedTimeoutMs = 120_000;

/** The result of searching for a failing seed. */
export type SimulatorVerdict =
  | { readonly kind: "killed"; readonly seed: number; readonly by: string }
  | { readonly kind: "survived"; readonly seeds: number };

/** Runs the simulator of the tree at `root`. */
export class Simulator {
  readonly #root: string;

  constructor(root: string) {
    this.#root = root;
  }

  /** Whether `source` belongs to a package that the simulator depends on. */
  runs(source: string): boolean {
    const settings = readFileSync(
      join(this.#root, "packages", "simulator", "tsconfig.json"),
      "utf8",
    );
    const { references } = JSON.parse(settings) as { references: { readonly path: string }[] };
    return references.some(({ path }) =>
      source.startsWith(join("packages", "simulator", path, "/")),
    );
  }

  /** Runs seeds 1, 2, … up to `seedsMax`, until one fails. */
  async search(seedsMax: number, onSeed: (seed: number) => void): Promise<SimulatorVerdict> {
    // Uses the simulator's worker protocol: send a seed, receive an outcome.
    const worker = fork(join(this.#root, main), ["--worker"], {
      cwd: this.#root,
      detached: true,
      stdio: ["ignore", "ignore", "ignore", "ipc"],
      // Load the freshly compiled modules instead of the stale bundles.
      execArgv: ["--conditions=d-engine-modules"],
    });
    const kill = killOnExit(worker);
    try {
      for (let seed = 1; seed <= seedsMax; seed++) {
        onSeed(seed);
        const by = await failureOf(worker, seed);
        if (by !== undefined) return { kind: "killed", seed, by };
      }
      return { kind: "survived", seeds: seedsMax };
    } finally {
      kill();
      process.off("exit", kill);
    }
  }
}

const main = "packages/simulator/dist/main.js";

interface Outcome {
  readonly violation?: { readonly rule: string; readonly message: string };
}

/** Runs one seed and returns its failure, if any. */
function failureOf(worker: ChildProcess, seed: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const end = (by: string | undefined): void => {
      clearTimeout(timer);
      worker.removeAllListeners("message").removeAllListeners("exit");
      resolve(by);
    };
    const timer = setTimeout(() => end(`timed out after ${seedTimeoutMs / 1000} s`), seedTimeoutMs);
    worker.once("message", ({ violation }: Outcome) => {
      end(violation === undefined ? undefined : `${violation.rule}: ${violation.message}`);
    });
    worker.once("exit", (code) => end(`the simulator exited with code ${code}`));
    worker.send(seed);
  });
}
