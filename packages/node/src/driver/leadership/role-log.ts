import type { Logger, NodeId, RoleChange, RoleChangeCode } from "@d-engine/core";

/**
 * Writes one line for each change of role, saying why. A node that finds no leader asks for one
 * again and again, for days if need be: while that lasts, what repeats itself is told the first
 * time, the second, the fourth, and so on.
 */
export class RoleLog {
  readonly #node: NodeId;
  readonly #logger: Logger;
  /** How often each thing has happened since a leader was known. */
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
    const again = times === 1 ? "" : ` (${times} times since a leader was known)`;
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
