import { type ChildProcess, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { createServer } from "node:net";
import { join } from "node:path";

const outputCharsMax = 64 * 1024;
const readyTimeoutMs = 60_000;
const portTriesMax = 100;

export interface NodeProcessOptions {
  /** The root of the checkout or installation. */
  readonly root: string;
  /** The CLI's path relative to `root`. Defaults to the checkout's build. */
  readonly main?: string;
  /** @defaultValue the current Node.js binary */
  readonly node?: string;
  readonly dataDir: string;
  /** `host:port`. */
  readonly listen: string;
  /** Extra flags for `d-engine start`. */
  readonly flags?: readonly string[];
}

export interface NodeExit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** One incarnation of a node, started through the CLI. */
export class NodeProcess {
  readonly exited: Promise<NodeExit>;
  readonly #child: ChildProcess;
  #output = "";
  #onOutput: (() => void) | undefined;

  constructor({
    root,
    main = "packages/d-engine/bin/d-engine.js",
    node = process.execPath,
    dataDir,
    listen,
    flags = [],
  }: NodeProcessOptions) {
    const args = [join(root, main), "start", "--data-dir", dataDir, "--listen", listen, ...flags];
    this.#child = spawn(node, args, { stdio: ["ignore", "pipe", "pipe"] });
    this.exited = new Promise((resolve, reject) => {
      this.#child.once("error", reject);
      this.#child.once("close", (code, signal) => resolve({ code, signal }));
    });
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.setEncoding("utf8");
      stream?.on("data", (text: string) => {
        this.#output = (this.#output + text).slice(-outputCharsMax);
        this.#onOutput?.();
      });
    }
  }

  /** The last 65,536 characters of the node's output. */
  get output(): string {
    return this.#output;
  }

  /** Resolves when the node reports that it is ready. Rejects with its output if it exits first. */
  async ready(): Promise<void> {
    const said = new Promise<void>((resolve) => {
      this.#onOutput = () => {
        if (/^ready\b/m.test(this.#output)) resolve();
      };
      this.#onOutput();
    });
    const deadline = AbortSignal.timeout(readyTimeoutMs);
    const late = new Promise<never>((_, reject) => {
      deadline.addEventListener("abort", () =>
        reject(new Error(`not ready within ${readyTimeoutMs} ms:\n${this.#output}`)),
      );
    });
    const ended = this.exited.then(({ code, signal }) => {
      throw new Error(
        `exited with ${signal ?? `code ${code}`} before it was ready:\n${this.#output}`,
      );
    });
    try {
      await Promise.race([said, late, ended]);
    } finally {
      this.#onOutput = undefined;
    }
  }

  /** Sends a signal and waits for the process to exit. */
  async end(signal: NodeJS.Signals): Promise<NodeExit> {
    this.#child.kill(signal);
    return this.exited;
  }
}

/**
 * Finds a free loopback port below the ephemeral range (32768 and up), so that no outgoing
 * connection can take it while the node restarts.
 */
export async function freePort(): Promise<number> {
  for (let tries = 0; tries < portTriesMax; tries++) {
    const port = randomInt(12_000, 32_000);
    if (await isFree(port)) return port;
  }
  throw new Error(`no free port in ${portTriesMax} tries`);
}

function isFree(port: number): Promise<boolean> {
  const server = createServer();
  return new Promise((resolve) => {
    server.once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}
