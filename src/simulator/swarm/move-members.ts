import type { SimulatedNode } from "../cluster/simulated-node.ts";

/** Changes nodes' addresses, as container platforms do on restart. */
export class MemberMover {
  #moves = 0;

  /** Kills the nodes and gives them new addresses, or with `swaps` each other's. */
  move(nodes: readonly SimulatedNode[], swaps: boolean): void {
    const before = nodes.map(({ address }) => address);
    for (const [at, node] of nodes.entries()) {
      this.#moves += 1;
      const next = before[(at + 1) % before.length]!;
      node.crash("process");
      node.moveTo(swaps && next !== node.address ? next : `moved-${this.#moves}:9081`);
    }
  }
}
