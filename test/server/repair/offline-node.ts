import { silentLogger } from "../../../src/base/ports/logger.ts";
import { EmbeddedClient } from "../../../src/member/node/clients/embedded-client.ts";
import type { StampSource } from "../../../src/member/node/driver/cluster-time.ts";
import type { Driver } from "../../../src/member/node/driver/driver.ts";
import { DRIVER_DEFAULTS } from "../../../src/member/node/driver/options.ts";
import { NullTransport } from "../../../src/member/node/driver/testing/null-transport.ts";
import { KvNode } from "../../../src/member/node/kv-node/kv-node.ts";
import { kvStamps } from "../../../src/member/node/kv-node/kv-stamps.ts";
import { PeerAdmission } from "../../../src/member/node/members/peer-admission.ts";
import { startMember } from "../../../src/member/node/members/start-member.ts";
import { RAFT_DEFAULTS } from "../../../src/raft/options.ts";
import type { SnapshotStore } from "../../../src/raft/ports/snapshot-store.ts";
import type { StateMachine } from "../../../src/raft/ports/state-machine.ts";
import type { NodeIdentity } from "../../../src/raft/ports/storage-engine.ts";
import { KvStateMachine } from "../../../src/store/kv/kv-state-machine.ts";
import { nodeClock } from "../../../src/store/storage/node/node-clock.ts";
import { openFileStorage } from "../../../src/store/storage/node/open-file-storage.ts";
import { testIdentity } from "../../../src/store/storage/testing/log-session.ts";

/** Small segments and no sealing before close, so that every run writes the same batches. */
export const tuning = { segmentBytes: 8192, sealAfterMs: 60_000 };

export function openStorage(
  dataDir: string,
  identity: NodeIdentity = testIdentity,
  usesPages = false,
) {
  return openFileStorage(dataDir, { ...tuning, usesPages, createIdentity: () => identity });
}

/**
 * Starts a member on real files but without a network, since damaged data may contain any address.
 */
export async function startOffline<Result>(
  dataDir: string,
  stateMachine: StateMachine<Result>,
  stamps?: StampSource,
  skipsMaintenance = false,
) {
  const storage = await openStorage(dataDir);
  const member = await startMember({
    storage,
    stateMachine,
    stamps,
    skipsMaintenance,
    connect: (parts) => {
      const metrics = { peersRefused: 0 };
      const admission = new PeerAdmission({ ...parts, logger: silentLogger, metrics });
      return Object.assign(new NullTransport(), { admission });
    },
    greet: async () => "unreachable",
    clock: nodeClock,
    random: { next: () => 0.5 },
    raftOptions: RAFT_DEFAULTS,
    options: DRIVER_DEFAULTS,
  });
  return { ...member, snapshots: storage.snapshots! };
}

export interface OfflineNode {
  readonly driver: Driver<unknown>;
  readonly store: KvStateMachine;
  readonly client: EmbeddedClient;
  readonly snapshots: SnapshotStore;
}

interface OfflineOptions {
  readonly pageBytes?: number;
  readonly inlineBytesMax?: number;
  readonly skipsMaintenance?: boolean;
}

/** Runs `use` on a started node. A single node has applied its whole log by then. */
export async function withNode<T>(
  dataDir: string,
  use: (node: OfflineNode) => Promise<T>,
  { skipsMaintenance, ...pageSizes }: OfflineOptions = {},
): Promise<T> {
  const store = new KvStateMachine(undefined, pageSizes);
  const { driver, features, snapshots } = await startOffline(
    dataDir,
    store,
    kvStamps(store),
    skipsMaintenance,
  );
  try {
    const client = new EmbeddedClient(new KvNode(driver, store, features));
    const { members } = driver.status().configuration;
    const isAlone = members.length === 1 && members[0]?.id === driver.identity.nodeId;
    if (isAlone) await leading(driver);
    return await use({ driver: driver as Driver<unknown>, store, client, snapshots });
  } finally {
    await driver.close();
  }
}

/** Resolves once the node is a ready leader, or rejects with the error that stops it first. */
export function leading<Result>(driver: Driver<Result>): Promise<void> {
  return new Promise((resolve, reject) => {
    const check = (): void => {
      if (driver.readyLeader.current !== undefined) resolve();
    };
    driver.readyLeader.subscribe(check);
    void driver.closed.then(reject);
    check();
  });
}

/** Starts a node and returns its keys, or the error that stopped it. */
export function tryStart(dataDir: string): Promise<readonly string[] | Error> {
  return withNode(dataDir, async ({ store }) =>
    store.scanPrefix(new Uint8Array(0)).entries.map(({ key }) => Buffer.from(key).toString()),
  ).catch((error: Error) => error);
}
