import { freePorts } from "../../../harness/index.ts";
import type { Host } from "./host.ts";
import type { NodeLocations } from "./network.ts";

/** Nodes on local ports, with no proxy in between. */
export class DirectNetwork implements NodeLocations {
  readonly #ports: readonly number[];

  private constructor(ports: readonly number[]) {
    this.#ports = ports;
  }

  static async open(nodeCount: number): Promise<DirectNetwork> {
    return new DirectNetwork(await freePorts(nodeCount));
  }

  addressOf(node: Host): string {
    return `127.0.0.1:${this.#ports[node - 1]}`;
  }

  listenAddressOf(node: Host): string {
    return this.addressOf(node);
  }

  commandPrefix(): readonly string[] {
    return [];
  }

  joined(): void {
    // This network does not track processes.
  }

  left(): void {
    // This network does not track processes.
  }
}
