import type { NodeId } from "../../../../base/ids.ts";
import type { Logger } from "../../../../base/ports/logger.ts";
import type { RoleChange, RoleChangeCode } from "../../../../raft/effects.ts";

/**
 * Logs each role change with its reason. A node without a leader may keep campaigning for days, so
 * a repeated change is logged only on its 1st, 2nd, 4th, 8th occurrence, and so on.
 */
export class RoleLog {
  readonly #node: NodeId;
  readonly #logger: Logger;
  /** How often each reason has occurred since the node last knew of a leader. */
  readonly #repeated = new Map<RoleChangeCode, number>();

  constructor(node: NodeId, logger: Logger) {
    this.#node = node;
    this.#logger = logger;
  }

  changed({ role, term, leaderId, code, reason }: RoleChange): void {
    if (leaderId !== undefined) this.#repeated.clear();
    const times = (this.#repeated.get(code) ?? 0) + 1;
    if (leaderId === undefined) this.#repeated.set(code, times);
    if (!isPowerOfTwo(times)) return;
    const follows = leaderId === undefined ? "no leader" : `leader ${leaderId}`;
    const again = times === 1 ? "" : ` (${times} times since the last known leader)`;
    this.#logger.info(`${role} in term ${term}, ${follows}: ${reason}${again}`, {
      event: "roleChange",
      node: this.#node,
      term,
      role,
      leader: leaderId ?? null,
      reason: code,
    });
  }
}

function isPowerOfTwo(count: number): boolean {
  return Number.isInteger(Math.log2(count));
}
