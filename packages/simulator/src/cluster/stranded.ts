import type { Cluster } from "./cluster.js";
import type { SimulatedNode } from "./simulated-node.js";

/** Whether so many directories are lost that nothing can be served without a person, and nothing must be. */
export function isStranded({ nodes, roster, isFounded }: Cluster): boolean {
  // All first members are needed for the founding: the leader waits for one that has stopped, and so do empty ones.
  const hasStopped = ({ id, isFirst, isSpent }: SimulatedNode) =>
    isFirst && isSpent && roster.has(id);
  if (!isFounded && nodes.some(hasStopped)) return true;
  const isLost = nodes.some(({ isDamaged }) => isDamaged);
  const canServe = ({ isDamaged, hasEntries }: SimulatedNode): boolean =>
    !isDamaged && (hasEntries || isFounded || !isLost);
  return !roster.isQuorum((id) => nodes.some((node) => node.id === id && canServe(node)));
}
