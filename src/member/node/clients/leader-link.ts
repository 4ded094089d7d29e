import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { LocalNode } from "../kv-node/local-node.ts";

export interface LeaderLinkSetup<Peers> {
  readonly node: Pick<LocalNode, "status">;
  readonly clock: Clock;
  /** Timeout for calls that do not set their own. */
  readonly timeoutMs: number;
  /** Creates a client for the other members. Called on first use, and again after `close`. */
  readonly connect: () => Peers;
  /** Whether others use the same client, so that it must stay open. */
  readonly sharesPeers?: boolean | undefined;
  /** Selects the local errors after which a call is forwarded. @defaultValue `mayBeForwarded` */
  readonly isRefusal?: (error: unknown) => boolean;
}

interface Timed {
  readonly timeoutMs?: number | undefined;
}

/** The same call, made through the other members with the time that is left. */
export type Forwarded<Peers, Options, T> = (
  peers: Peers,
  options: Options & { readonly timeoutMs: number },
) => Promise<T>;

/**
 * Takes the calls that this node cannot serve to the leader. d-engine's own gRPC services never
 * forward, so a call takes at most one hop and cannot loop.
 */
export class LeaderLink<Peers extends { close(): Promise<void> }> {
  readonly #setup: LeaderLinkSetup<Peers>;
  #peers: Peers | undefined;
  #forwarded: Set<Promise<unknown>> | undefined;
  #closings = 0;

  constructor(setup: LeaderLinkSetup<Peers>) {
    this.#setup = setup;
  }

  /** False from when the last other member's removal is in this node's log, which is before it is applied. */
  get hasPeers(): boolean {
    return peerAddresses(this.#setup.node).length > 0;
  }

  /** Runs the call here. If this node refuses it, which has no effect, forwards it. */
  atLeader<T, Options extends Timed>(
    here: () => Promise<T>,
    there: Forwarded<Peers, Options, T>,
    options: Options | undefined,
  ): Promise<T> {
    const { clock, timeoutMs, isRefusal = mayBeForwarded } = this.#setup;
    const deadlineMs = clock.nowMs() + (options?.timeoutMs ?? timeoutMs);
    const closings = this.#closings;
    return here().then(undefined, (error: unknown) => {
      if (closings !== this.#closings || !isRefusal(error)) throw error;
      const leftMs = deadlineMs - clock.nowMs();
      if (leftMs < 1 || !this.hasPeers) throw error;
      return this.forward(there, { ...options, timeoutMs: leftMs } as Options);
    });
  }

  /** Forwards the call without trying it here. */
  forward<T, Options extends Timed>(
    there: Forwarded<Peers, Options, T>,
    options: Options | undefined,
  ): Promise<T> {
    const { connect, sharesPeers, timeoutMs } = this.#setup;
    if (this.#peers === undefined && !this.hasPeers) {
      const message = "this node is about to be the only member; try again in a moment";
      return Promise.reject(new EngineError("LEADER_CHANGED", message));
    }
    this.#peers ??= connect();
    const timed = { ...(options as Options), timeoutMs: options?.timeoutMs ?? timeoutMs };
    const answer = there(this.#peers, timed);
    if (!sharesPeers) return answer;
    this.#forwarded ??= new Set();
    this.#forwarded.add(answer);
    return answer.finally(() => this.#forwarded?.delete(answer));
  }

  /** Ends or awaits the forwarded calls. Calls that are still running here are not forwarded. */
  async close(): Promise<void> {
    const peers = this.#peers;
    this.#peers = undefined;
    this.#closings += 1;
    if (this.#setup.sharesPeers) await Promise.allSettled(this.#forwarded ?? []);
    else await peers?.close();
  }
}

/** Returns the current addresses of the other members, with the leader's first. */
export function peerAddresses(node: Pick<LocalNode, "status">): readonly string[] {
  const { configuration, nodeId, leaderId } = node.status();
  const others = configuration.members.filter(({ id }) => id !== nodeId);
  // The last other member may still lead while it is being removed.
  return (others.length > 0 ? others : [...(configuration.leaving ?? [])])
    .sort((a, b) => Number(b.id === leaderId) - Number(a.id === leaderId))
    .map(({ address }) => address);
}

/** Whether the failed call definitely had no effect and could succeed on another node. */
export function mayBeForwarded(error: unknown): error is EngineError {
  if (!isEngineError(error) || error.outcome !== "rejected") return false;
  const { code } = error;
  return code === "NOT_LEADER" || code === "LEADER_CHANGED" || code === "CLUSTER_UNAVAILABLE";
}
