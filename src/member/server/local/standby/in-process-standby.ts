import {
  STANDBY_CREDIT,
  type Standby,
  type StandbyRenewal,
} from "../../../../client/api/kv/standby.ts";
import type { KvNode } from "../../../node/kv-node/kv-node.ts";

/**
 * Standby renewals for the clients of a node that runs in their own thread. Whenever that node runs,
 * so do they, so it needs no further proof that they are alive (rule: standby-renewals).
 */
export class InProcessStandby implements Standby {
  readonly pausedMs = 0;
  readonly #node: KvNode;
  readonly #outlasting = new Set<number>();

  constructor(node: KvNode) {
    this.#node = node;
    node.standbyChecks.push(({ id }) => this.#outlasting.has(id));
  }

  get isAvailable(): boolean {
    return this.#node.isOnlyMember;
  }

  watch({ id, ttlMs }: { readonly id: number; readonly ttlMs: number }): StandbyRenewal {
    const isKept = (): boolean => this.#outlasting.has(id) && this.isAvailable;
    return {
      get leftMs() {
        return isKept() ? ttlMs * STANDBY_CREDIT : 0;
      },
      renewed: () => undefined,
      outlastBlocks: () => void this.#outlasting.add(id),
      end: () => void this.#outlasting.delete(id),
    };
  }
}
