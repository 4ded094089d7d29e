import type { WorkPrice } from "../world/turn-cost.ts";

/** The limit for one event-loop iteration, which delays heartbeats, votes and callers. */
export const TURN_MS_MAX = 50;

/** Reports a node's event-loop iterations that exceed `TURN_MS_MAX`. */
export function noLongTurn(
  nodeId: number,
  report: (message: string) => void,
): NonNullable<WorkPrice["onTurn"]> {
  return (tookMs, work) => {
    if (tookMs <= TURN_MS_MAX) return;
    const steps = work.map(([kind, count]) => `${kind} (${count})`).join(", ");
    report(`an event-loop iteration of node ${nodeId} took ${tookMs} ms: ${steps}`);
  };
}
