import type { Cluster } from "./cluster.js";
import type { SimulatedNode } from "./simulated-node.js";

/** Whether so many directories are lost that only an operator can restore service. */
export function isStranded({ nodes, roster, isFounded }: Cluster): boolean {
  // Bootstrap needs all initial members, so the others wait forever for one that stopped.
  const hasStopped = ({ id, isFirst, isSpent }: SimulatedNode) =>
    isFirst && isSpent && roster.has(id);
  if (!isFounded && nodes.some(hasStopped)) return true;
  const isLost = nodes.some(({ isDamaged }) => isDamaged);
  const canServe = ({ isDamaged, hasEntries }: SimulatedNode): boolean =>
    !isDamaged && (hasEntries || isFounded || !isLost);
  return !roster.isQuorum((id) => nodes.some((node) => node.id === id && canServe(node)));
}
