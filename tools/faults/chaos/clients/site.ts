import { Program } from "../../../harness/index.ts";
import type { Host } from "../network/host.ts";
import type { NodeLocations } from "../network/network.ts";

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
export class Site<Line> extends Program {
  readonly #name: string;

  constructor({ network, host, script, options, onLine }: SiteSetup<Line>) {
    super([process.execPath, script, JSON.stringify(options)], {
      prefix: network.commandPrefix(host),
      onStdout: (line) => onLine(JSON.parse(line) as Line),
    });
    this.#name = options.name;
    network.joined(host, this.pid);
    void this.exited.then(() => network.left(this.pid));
  }

  /** Asks the clients to finish, and resolves with their failure, if any. */
  async stop(timeoutMs: number): Promise<string | undefined> {
    this.child.stdin?.end();
    const { status } = await this.exitWithin(timeoutMs);
    return status === 0 ? undefined : `client ${this.#name}: ${this.exitMessage}`;
  }
}
