import { KvNode } from "../../src/member/node/kv-node/kv-node.ts";
import { kvStamps } from "../../src/member/node/kv-node/kv-stamps.ts";
import {
  type GrpcServer,
  type GrpcServerOptions,
  startGrpcServer,
} from "../../src/member/server/services/grpc-server.ts";
import { resolveSettings } from "../../src/member/server/settings/options.ts";
import { startNode } from "../../src/member/server/start-node.ts";
import type { StorageEngine } from "../../src/raft/ports/storage-engine.ts";
import { KvStateMachine } from "../../src/store/kv/kv-state-machine.ts";
import { MemoryStorage } from "../../src/store/storage/memory/memory-storage.ts";
import { nodeClock } from "../../src/store/storage/node/node-clock.ts";
import { freePort } from "../../tools/harness/index.ts";

/** A real node with in-memory storage, served over gRPC on a local port. */
export interface KvServer extends AsyncDisposable {
  readonly address: string;
  readonly node: KvNode;
  readonly server: GrpcServer;
}

/** Pass `clusterId` to start a replacement for a node of an existing cluster. */
export async function startKvServer({
  clusterId,
  ...options
}: Partial<GrpcServerOptions> & { readonly clusterId?: string } = {}): Promise<KvServer> {
  const address = options.listen ?? `127.0.0.1:${await freePort()}`;
  const store = new KvStateMachine();
  const { driver } = await startNode({
    storage: clusterId === undefined ? new MemoryStorage(nodeClock) : successor(clusterId),
    stateMachine: store,
    stamps: kvStamps(store),
    settings: resolveSettings({ address, electionTimeoutMs: 300, heartbeatIntervalMs: 50 }),
  });
  const node = new KvNode(driver, store);
  const parts = { drainTimeoutMs: 500, admin: driver, ...options };
  const server = await startGrpcServer({ ...parts, node, listen: address });
  return {
    address,
    node,
    server,
    async [Symbol.asyncDispose]() {
      await server.close();
      await driver.close();
    },
  };
}

/** Returns empty storage whose identity belongs to an existing cluster. */
function successor(clusterId: string): StorageEngine {
  return {
    open: (options) => {
      const createIdentity = async () => ({ ...(await options.createIdentity()), clusterId });
      return new MemoryStorage(nodeClock).open({ ...options, createIdentity });
    },
  };
}
