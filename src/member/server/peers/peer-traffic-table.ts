import type { NodeId } from "../../../base/ids.ts";
import type { InstallSnapshot } from "../../../raft/message.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { PeerTraffic } from "../../node/members/monitoring.ts";

/** Members limit how often they may be pinged, and anyone can ask for metrics. */
const probeIntervalMs = 1_000;
/** A slower response to a probe is reported by the next reading. */
const probeWaitMs = 200;

type Probe = (peer: NodeId, done: (roundTripMs: number) => void) => boolean;

/** Counts the traffic with each member. Round trips are measured only when someone asks. */
export class PeerTrafficTable {
  readonly #byPeer = new Map<NodeId, PeerTraffic>();
  #probedMs = Number.NEGATIVE_INFINITY;

  of(peer: NodeId): PeerTraffic {
    let traffic = this.#byPeer.get(peer);
    if (traffic === undefined) {
      traffic = new PeerTraffic(peer);
      this.#byPeer.set(peer, traffic);
    }
    return traffic;
  }

  /** Probes `peers` and returns their traffic. */
  async read(peers: readonly NodeId[], probe: Probe): Promise<readonly PeerTraffic[]> {
    const nowMs = nodeClock.nowMs();
    if (nowMs - this.#probedMs >= probeIntervalMs) {
      this.#probedMs = nowMs;
      await Promise.all(peers.map((peer) => this.#probe(peer, probe)));
    }
    return peers.map((peer) => this.of(peer));
  }

  #probe(peer: NodeId, probe: Probe): Promise<void> {
    return new Promise((resolve) => {
      const limit = nodeClock.setTimer(probeWaitMs, resolve);
      const finish = (): void => {
        limit.cancel();
        resolve();
      };
      const isSent = probe(peer, (roundTripMs) => {
        this.of(peer).roundTrips.observe(roundTripMs);
        finish();
      });
      if (!isSent) finish();
    });
  }
}

export function chunkBytesOf({ chunks }: InstallSnapshot): number {
  return chunks.reduce((sum, { data }) => sum + data.length, 0);
}
