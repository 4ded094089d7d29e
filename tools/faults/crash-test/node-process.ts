import { type ChildProcess, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { createServer } from "node:net";
import { join } from "node:path";

const outputCharsMax = 64 * 1024;
const readyTimeoutMs = 60_000;
const portTriesMax = 100;

export interface NodeProcessOptions {
  /** The root of the checkout, or the folder of an installation. */
  readonly root: string;
  /** The command line in it; by default what was built in the checkout. */
  readonly main?: string;
  /** @defaultValue the Node.js that runs this */
  readonly node?: string;
  readonly dataDir: string;
  /** `host:port`. */
  readonly listen: string;
  /** Of `d-engine start`, beyond these. */
  readonly flags?: readonly string[];
}

export interface NodeExit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** One life of a node, started through the command line as a user would. */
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

  /** What the node printed, the last 64 Ki characters of it. */
  get output(): string {
    return this.#output;
  }

  /** Resolves when the node says that it is ready; rejects with its output when it ends before. */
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
      throw new Error(`ended with ${signal ?? `code ${code}`} before ready:\n${this.#output}`);
    });
    try {
      await Promise.race([said, late, ended]);
    } finally {
      this.#onOutput = undefined;
    }
  }

  /** Sends a signal and waits for the end. */
  async end(signal: NodeJS.Signals): Promise<NodeExit> {
    this.#child.kill(signal);
    return this.exited;
  }
}

/**
 * A loopback port that nobody listens on. The system gives connections ports from 32768 on: one of these
 * might be taken while the node that is to have it starts again.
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
