import type { Load, LoadFigures } from "../load/load.ts";
import { EtcdLoad } from "./etcd-load.ts";
import type { SystemOptions } from "./system.ts";

/**
 * Callers in Go, using etcd's client. They connect to one member, and are restarted
 * when the leader changes.
 */
export class GoCallers {
  readonly #program: string;
  readonly #endpoints: readonly string[];
  readonly #options: Pick<SystemOptions, "keys" | "valueBytes">;
  #running: { readonly member: number; readonly load: EtcdLoad } | undefined;

  constructor(
    program: string,
    endpoints: readonly string[],
    options: Pick<SystemOptions, "keys" | "valueBytes">,
  ) {
    this.#program = program;
    this.#endpoints = endpoints;
    this.#options = options;
  }

  get pid(): number | undefined {
    return this.#running?.load.pid;
  }

  /** `member` is the leader's index in the endpoints. */
  async load(member: number, load: Load, durationMs: number): Promise<LoadFigures> {
    if (this.#running?.member !== member) {
      this.end();
      const endpoint = this.#endpoints[member]!;
      const started = new EtcdLoad(this.#program, endpoint, this.#options);
      this.#running = { member, load: started };
    }
    try {
      return await this.#running.load.load(load, durationMs);
    } catch (error) {
      this.end(); // the generator exits on its first failed call
      throw error;
    }
  }

  end(): void {
    this.#running?.load.end();
    this.#running = undefined;
  }
}
