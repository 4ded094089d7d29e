import { isEngineError } from "../../base/errors.ts";
import { type RealTimer, realTime } from "../../base/timing/real-time.ts";
import type { ClusterAdmin, NodeReport } from "../../client/api/admin/cluster-admin.ts";
import { connectAdmin } from "../../client/remote/admin/remote-admin.ts";
import type { StartedKvNode } from "../../member/server/started-kv-node.ts";

const everyMs = 1_000;
const timeoutMs = 900;

/** A member's latest status report, or why it is not responding. */
export type PollResult =
  | { readonly kind: "report"; readonly report: NodeReport }
  | { readonly kind: "silent"; readonly problem: string };

interface Member {
  readonly address: string;
  readonly admin: ClusterAdmin;
  heard: PollResult | undefined;
  isPolling: boolean;
}

/**
 * Polls the other members for their status once a second while a page is open. Each member has its
 * own connection and at most one request in flight.
 */
export class OtherMembers {
  readonly #started: StartedKvNode;
  readonly #members = new Map<number, Member>();
  #timer: RealTimer | undefined;
  #watchers = 0;

  constructor(started: StartedKvNode) {
    this.#started = started;
  }

  /** Returns `undefined` if the member has not been polled yet. */
  lastResultOf(id: number): PollResult | undefined {
    return this.#members.get(id)?.heard;
  }

  /** Starts polling. Returns a function that unsubscribes this caller. */
  follow(): () => void {
    this.#watchers += 1;
    if (this.#watchers === 1) {
      this.#poll();
      this.#timer = realTime.setInterval(() => this.#poll(), everyMs).unref();
    }
    let ended = false;
    return () => {
      if (ended) return;
      ended = true;
      this.#watchers -= 1;
      if (this.#watchers === 0) this.close();
    };
  }

  close(): void {
    realTime.clearInterval(this.#timer);
    for (const { admin } of this.#members.values()) void admin.close();
    this.#members.clear();
  }

  #poll(): void {
    const { node, security } = this.#started;
    const { configuration, nodeId } = node.status();
    const others = configuration.members.filter(({ id }) => id !== nodeId);
    for (const [id, { address, admin }] of this.#members) {
      if (others.some((other) => other.id === id && other.address === address)) continue;
      this.#members.delete(id);
      void admin.close();
    }
    for (const { id, address } of others) {
      const known = this.#members.get(id);
      const member = known ?? {
        address,
        // Status requests need no credentials.
        admin: connectAdmin([address], {
          clusterId: node.identity.clusterId,
          tls: security.clientTls,
          connectTimeoutMs: timeoutMs,
        }),
        heard: undefined,
        isPolling: false,
      };
      this.#members.set(id, member);
      if (!member.isPolling) void pollMember(member);
    }
  }
}

async function pollMember(member: Member): Promise<void> {
  member.isPolling = true;
  try {
    member.heard = { kind: "report", report: await member.admin.status({ timeoutMs }) };
  } catch (error) {
    const problem = isEngineError(error) ? error.message : String(error);
    member.heard = { kind: "silent", problem };
  } finally {
    member.isPolling = false;
  }
}
