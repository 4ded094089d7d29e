import { createServer } from "node:net";
import { onTestFinished } from "vitest";
import { type LogIndex, type NodeId, nodeId } from "../../../src/base/ids.ts";
import { silentLogger } from "../../../src/base/ports/logger.ts";
import { FEATURE_LEVEL } from "../../../src/member/node/kv-node/feature-gate.ts";
import type { PeerIdentity } from "../../../src/member/node/members/handshake.ts";
import { peerServices } from "../../../src/member/server/peers/peer-services.ts";
import {
  PeerTransport,
  type PeerTransportOptions,
} from "../../../src/member/server/peers/peer-transport.ts";
import type { SnapshotSource } from "../../../src/member/server/peers/snapshot-source.ts";
import { dialer } from "../../../src/member/server/wire/dial.ts";
import type { Message } from "../../../src/raft/message.ts";
import { freePort } from "../../../tools/harness/index.ts";
import { startLibraryServer } from "../library-server.ts";

interface Received {
  readonly from: NodeId;
  readonly message: Message;
}

/** A test peer: a transport behind a real server, recording the events that it receives. */
export class End {
  readonly transport: PeerTransport;
  readonly received: Received[] = [];
  readonly unreachable: NodeId[] = [];
  readonly contacts: PeerIdentity[] = [];
  readonly instances = new Map<NodeId, string>();
  /** The log index up to which `instances` is complete. */
  lastApplied = 0 as LogIndex;
  /** The log index of each removal, by instance id. */
  readonly removals = new Map<string, LogIndex>();
  /** The removal indexes that peers have reported to this node. */
  readonly reportedRemovals: LogIndex[] = [];
  address = "";
  nowMs = 0;
  /** Internal errors, which the server hides from callers. */
  readonly bugs: unknown[] = [];
  #stop: (() => void) | undefined;
  #waiting: (() => void)[] = [];

  constructor(id: number, clusterId = "c".repeat(32), options: Partial<PeerTransportOptions> = {}) {
    const identity: PeerIdentity = {
      clusterId,
      nodeId: nodeId(id),
      instanceId: String(id).repeat(32),
      featureLevel: FEATURE_LEVEL,
    };
    const { instances, removals } = this;
    const lastApplied = (): LogIndex => this.lastApplied;
    this.transport = new PeerTransport({
      identity,
      directory: {
        get lastApplied() {
          return lastApplied();
        },
        instanceOf: (peer) => instances.get(peer),
        removalOf: (_, instanceId) => removals.get(instanceId),
      },
      onContact: (peer) => this.#note(() => this.contacts.push(peer)),
      dial: dialer(),
      logger: silentLogger,
      nowMs: () => this.nowMs,
      random: Math.random,
      electionTimeoutMs: 1000,
      peerQueueBytesMax: 32 * 1024 * 1024,
      ...options,
    });
    this.transport.start({
      receive: (from, message) => this.#note(() => this.received.push({ from, message })),
      unreachable: (peer) => this.#note(() => this.unreachable.push(peer)),
      removed: (by) => this.#note(() => this.reportedRemovals.push(by)),
    });
  }

  /** Starts the server. */
  async listen(source?: SnapshotSource, { requestBytesMax = 4 * 2 ** 20 } = {}) {
    const onBug = (error: unknown) => void this.bugs.push(error);
    const services = peerServices(this.transport, source);
    const server = await startLibraryServer(services, { onBug, requestBytesMax });
    this.address = server.address;
    this.#stop = server.stop;
  }

  /**
   * Resolves once `enough` is true. Checks after every event or, with `poll`, every event-loop
   * iteration.
   */
  async until(enough: () => boolean, { poll = false } = {}): Promise<void> {
    while (!enough()) {
      await new Promise<void>((resolve) => {
        if (poll) setImmediate(resolve);
        else this.#waiting.push(resolve);
      });
    }
  }

  async close(): Promise<void> {
    await this.transport.close();
    this.#stop?.();
  }

  #note(event: () => void): void {
    event();
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const wake of waiting) wake();
  }
}

/** Registers peers to be closed when the current test finishes. */
export const open = {
  push(...ends: readonly End[]): void {
    onTestFinished(async () => {
      await Promise.all(ends.map((end) => end.close()));
    });
  },
};

export async function cluster(count: number): Promise<End[]> {
  const ends = Array.from({ length: count }, (_, at) => new End(at + 1));
  open.push(...ends);
  await Promise.all(ends.map((end) => end.listen()));
  const members = ends.map(({ address, transport }) => {
    return { id: transport.identity.nodeId, address };
  });
  for (const { transport } of ends) transport.setMembers(members);
  return ends;
}

export async function pair(
  options: {
    readonly secondCluster?: string;
    readonly first?: Partial<PeerTransportOptions>;
    readonly second?: Partial<PeerTransportOptions>;
  } = {},
): Promise<[End, End]> {
  const one = new End(1, undefined, options.first);
  const two = new End(2, options.secondCluster, options.second);
  open.push(one, two);
  await Promise.all([one.listen(), two.listen()]);
  const members = [
    { id: nodeId(1), address: one.address },
    { id: nodeId(2), address: two.address },
  ];
  one.transport.setMembers(members);
  two.transport.setMembers(members);
  return [one, two];
}

/** Returns the address of a server that immediately closes every connection. */
export async function droppingAddress(): Promise<string> {
  const server = createServer((socket) => socket.destroy());
  const port = await freePort();
  await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  onTestFinished(() => new Promise<void>((resolve) => server.close(() => resolve())));
  return `127.0.0.1:${port}`;
}
