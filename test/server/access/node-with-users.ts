import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { vi } from "vitest";
import { silentLogger } from "../../../src/base/ports/logger.ts";
import { etcdLimitsOf } from "../../../src/host/etcd-limits.ts";
import { openAdminPort, openPort } from "../../../src/host/node-port.ts";
import type { KvNode } from "../../../src/member/node/kv-node/kv-node.ts";
import { signToken } from "../../../src/member/server/auth/token.ts";
import { resolveSettings } from "../../../src/member/server/settings/options.ts";
import { startKvNode } from "../../../src/member/server/start-kv-node.ts";
import type { StartedKvNode } from "../../../src/member/server/started-kv-node.ts";
import { freePort } from "../../../tools/harness/index.ts";
import { addUsers, authChange } from "../auth-changes.ts";

/** A complete node: data directory, all services, etcd's API and the console. */
export interface FullNode extends AsyncDisposable {
  readonly started: StartedKvNode;
  readonly node: KvNode;
  readonly address: string;
  readonly adminAddress: string;
  readonly warnings: readonly string[];
  /** Stops the node but keeps its data directory. */
  stop(): Promise<void>;
  /** Restarts the node after `stop`. */
  restart(changes?: NodeOptions): Promise<FullNode>;
}

export type NodeOptions = NonNullable<Parameters<typeof resolveSettings>[0]>;

export async function freeAddress(): Promise<string> {
  return `127.0.0.1:${await freePort()}`;
}

export async function startFullNode(
  options: NodeOptions = {},
  dataDir: string = mkdtempSync(join(tmpdir(), "access-")),
): Promise<FullNode> {
  const address = options.address ?? (await freeAddress());
  const adminAddress = await freeAddress();
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (line: string) => void warnings.push(line) };
  const settings = resolveSettings({ segmentBytes: 4 * 1024 * 1024, ...options, address });
  const started = await startKvNode(dataDir, settings, { logger, reachedAt: address });
  const port = await openPort(
    started,
    address,
    { advertise: undefined, etcd: etcdLimitsOf({ etcd: true }) },
    logger,
    0,
  );
  const adminPort = await openAdminPort(
    started,
    { adminListen: adminAddress, console: "full" },
    false,
  );
  const stop = async (): Promise<void> => {
    await started.node.driver.close();
    await Promise.all([port.close(), adminPort?.close()]);
  };
  return {
    ...{ started, node: started.node, address, adminAddress, warnings, stop },
    restart: (changes) => startFullNode({ ...options, address, ...changes }, dataDir),
    async [Symbol.asyncDispose]() {
      await stop();
      rmSync(dataDir, { recursive: true, force: true });
    },
  };
}

/** Resolves to the leader once all nodes agree on it. */
export function leaderOf(nodes: readonly FullNode[]): Promise<FullNode> {
  return vi.waitUntil(
    () => {
      const leader = nodes.find(({ node }) => node.driver.leads);
      const id = leader?.node.identity.nodeId;
      return nodes.every(({ node }) => node.driver.leader.current?.leaderId === id) && leader;
    },
    { interval: 5, timeout: 15_000 },
  );
}

/** Runs `addUsers` on a leader and enables authentication. */
export async function enableAuth({ node }: FullNode): Promise<void> {
  await addUsers(node.auth);
  await node.auth.change(authChange("enable"));
}

export function tokenOf(
  { node }: FullNode,
  user: string,
  { lifetimeMs = 60_000, clusterId = node.identity.clusterId } = {},
): string {
  const { state } = node.auth;
  const epoch = state.users.get(user)?.epoch ?? 0;
  const ports = { clusterId, nowMs: () => Date.now() };
  return signToken(state, { user, epoch, local: false }, lifetimeMs, ports);
}

/** Captures all state that a rejected call must leave unchanged. */
export function stateOf({ node, started }: FullNode): object {
  const { term, role, revision, keys, leases, configuration } = node.status();
  return {
    ...{ term, role, revision, keys, leases, configuration },
    authRevision: node.auth.state.revision,
    oldestRevision: node.store.oldestRevision,
    snapshot: node.driver.newestSnapshot,
    state: node.driver.state,
    instances: configuration.members.map(({ id }) => started.instances.instanceOf(id)),
  };
}
