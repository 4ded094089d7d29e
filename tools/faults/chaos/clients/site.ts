import type { ChildProcess } from "node:child_process";
import { basename, dirname, join, relative } from "node:path";
import { eachLine, spawnScript } from "@d-engine/harness";
import type { Host } from "../network/host.js";
import type { NodeLocations } from "../network/network.js";

const outputCharsMax = 16 * 1024;

export interface SiteSetup<Line> {
  readonly network: NodeLocations;
  readonly host: Host;
  /** The path of the script to run. It must exit when its stdin closes. */
  readonly script: string;
  /** Passed to the script as JSON. */
  readonly options: { readonly name: string };
  /** Called with each line that the script prints, which must be JSON. */
  readonly onLine: (line: Line) => void;
}

/** A process that runs the clients of one host. */
export class Site<Line> {
  readonly #child: ChildProcess;
  readonly #ended: Promise<string | undefined>;
  #errors = "";

  constructor({ network, host, script, options, onLine }: SiteSetup<Line>) {
    const prefix = network.commandPrefix(host);
    const args = [JSON.stringify(options)];
    this.#child = spawnScript({ prefix, script: compiled(script), args });
    const { pid } = this.#child;
    if (pid !== undefined) network.joined(host, pid);
    eachLine(this.#child.stdout!, (line) => onLine(JSON.parse(line) as Line));
    this.#child.stderr?.setEncoding("utf8").on("data", (text: string) => {
      this.#errors = (this.#errors + text).slice(-outputCharsMax);
    });
    this.#ended = new Promise((resolve) => {
      this.#child.once("close", (code, signal) => {
        if (pid !== undefined) network.left(pid);
        const how = signal ?? `code ${code}`;
        resolve(
          code === 0
            ? undefined
            : `client process ${options.name} exited with ${how}: ${this.#errors}`,
        );
      });
    });
  }

  /** Sends a signal such as SIGSTOP. Returns false if the process has exited. */
  signal(signal: NodeJS.Signals): boolean {
    return this.#child.kill(signal);
  }

  /** Asks the clients to finish, and resolves with their failure, if any. */
  async stop(timeoutMs: number): Promise<string | undefined> {
    this.#child.stdin?.on("error", () => undefined).end();
    const late = setTimeout(() => this.#child.kill("SIGKILL"), timeoutMs);
    const problem = await this.#ended;
    clearTimeout(late);
    return problem;
  }
}

/** Returns the compiled path of a script in a subfolder of `chaos`, even when run from source. */
export function compiled(script: string): string {
  const chaos = dirname(dirname(script));
  return basename(chaos) === "dist" ? script : join(chaos, "dist", relative(chaos, script));
}
