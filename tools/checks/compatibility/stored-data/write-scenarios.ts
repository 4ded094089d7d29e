import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { createWriteStream, mkdirSync, readdirSync, rmSync } from "node:fs";
import { extname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { setTimeout as pause } from "node:timers/promises";
import type { EmbeddedEngine, EngineError } from "../../../../src/index.ts";
import { fillThroughEtcd } from "./etcd-content.ts";
import { fillStore, type Notes } from "./fill-store.ts";
import type { Released } from "./released.ts";
import {
  BACKUP_NAME,
  findBackup,
  nodesReady,
  type Opening,
  readAddresses,
  SMALL,
  startNodes,
  type TwoLines,
} from "./stored-nodes.ts";
import { writeApplication } from "./write-application.ts";
import { writeTwoLines } from "./write-two-lines.ts";

export interface ScenarioContext {
  readonly released: Released;
  readonly checkout: string;
  /** An empty folder for this scenario only. */
  readonly folder: string;
  /** Three unused addresses. */
  readonly addresses: readonly string[];
}

export interface Written extends Partial<Notes> {
  /** The directories to pack, in node order. */
  readonly directories: readonly string[];
  readonly acknowledged?: readonly string[];
  readonly opening?: Opening;
  /** Whether the store has the queues of `fill-jobs.ts`. */
  readonly hasJobs?: boolean;
  /** Whether the store has the queues of `fill-steps.ts`. */
  readonly hasSteps?: boolean;
  /** Whether the store has the keys of `application.ts`. */
  readonly hasApplication?: boolean;
  /** Directories with backups or exports of the same store, by the name to pack them under. */
  readonly further?: Readonly<Record<string, string>>;
  readonly lines?: TwoLines;
}

interface Scenario {
  /** The first release that has this fixture. */
  readonly since: string;
  readonly write: (context: ScenarioContext) => Promise<Written>;
}

/** Scenarios by fixture name. */
export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  "log-only": { since: "0.1.0", write: (context) => oneNode(context, async () => undefined) },
  "snapshot-and-log": {
    since: "0.1.0",
    write: (context) => oneNode(context, (engine) => engine.admin.saveSnapshot()),
  },
  "three-members": { since: "0.1.0", write: threeMembers },
  "killed-under-load": { since: "0.1.0", write: killedUnderLoad },
  backup: { since: "0.1.0", write: backup },
  "killed-while-shared": { since: "0.2.0", write: killedWhileShared },
  "etcd-api": { since: "0.2.0", write: etcdApi },
  "moved-in-log": { since: "0.2.0", write: (context) => moved(context, "log") },
  "moved-in-snapshot": { since: "0.2.0", write: (context) => moved(context, "snapshot") },
  "killed-with-jobs": { since: "0.3.0", write: killedWithJobs },
  "encrypted-backup": { since: "0.3.0", write: encryptedBackup },
  "page-files": { since: "0.4.0", write: pageFiles },
  "page-files-with-jobs": { since: "0.4.0", write: pageFilesWithJobs },
  "linked-history": { since: "0.4.0", write: linkedHistory },
  "killed-with-steps": { since: "0.4.0", write: (context) => killedWithSteps(context, "steps") },
  "continuous-backup": { since: "0.4.0", write: continuousBackup },
  "killed-with-journals": {
    since: "0.5.0",
    write: (context) => killedWithSteps(context, "journals"),
  },
  "two-lines-after-undo": { since: "0.5.0", write: (context) => writeTwoLines(context, "undo") },
  "two-lines-after-choice": {
    since: "0.5.0",
    write: (context) => writeTwoLines(context, "choice"),
  },
  application: {
    since: "0.6.0",
    write: (context) =>
      writeApplication(context, (dataDir, settings) =>
        killAfter(1, forkNode(context.checkout, dataDir, "application", settings)),
      ),
  },
};

async function oneNode(
  context: ScenarioContext,
  between: (engine: EmbeddedEngine) => Promise<unknown>,
): Promise<Written> {
  const { released, folder, addresses } = context;
  const dataDir = join(folder, "1");
  // With no tail the log is truncated at the snapshot, so older data is only in the snapshot.
  const config = { ...SMALL, dataDir, listen: addresses[0], logTailBytes: 0 };
  const [engine] = await startNodes(released.engine, [config]);
  await changeMembers(context, engine!);
  const notes = await fillStore(engine!, () => between(engine!));
  await engine!.close();
  return { directories: [dataDir], ...notes };
}

/**
 * Adds two nodes, promotes them and removes both at once. The log then holds every kind of
 * membership change, and the fixture needs no peers.
 */
async function changeMembers(
  { released, folder, addresses }: ScenarioContext,
  engine: EmbeddedEngine,
): Promise<void> {
  const ids = [2, 3];
  const joined = await startNodes(
    released.engine,
    ids.map((nodeId) => ({
      ...SMALL,
      dataDir: join(folder, `joined-${nodeId}`),
      nodeId,
      listen: addresses[nodeId - 1],
      join: [addresses[0]!],
    })),
  );
  for await (const { members } of engine.watchMembership()) if (members.length === 3) break;
  await retryChange(() => engine.admin.removeMember(ids));
  await Promise.all(joined.map((node) => node.close()));
}

/** Retries a change while the leader is busy promoting members that have caught up. */
async function retryChange<T>(change: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await change();
    } catch (error) {
      if ((error as EngineError).code !== "CHANGE_IN_PROGRESS") throw error;
      await pause(50);
    }
  }
}

async function threeMembers({ released, folder, addresses }: ScenarioContext): Promise<Written> {
  const initialCluster = Object.fromEntries(addresses.map((address, at) => [at + 1, address]));
  const directories = addresses.map((_, at) => join(folder, `${at + 1}`));
  // Seal only on close, so that each log ends with the latest known commit index.
  const config = { ...SMALL, sealAfterMs: 60_000, initialCluster };
  const engines = await startNodes(
    released.engine,
    directories.map((dataDir, at) => ({ ...config, dataDir, nodeId: at + 1 })),
  );
  await nodesReady(engines);
  const leader = engines.find((engine) => engine.isLeader);
  if (leader === undefined) throw new Error("no leader was elected");
  const notes = await fillStore(leader, async () => undefined);
  // Wait until every node has applied all writes, so that each directory is complete.
  for (const engine of engines) await engine.client().getLinearizable("last");
  await Promise.all(engines.map((engine) => engine.close()));
  return { directories, ...notes };
}

async function killedUnderLoad({ checkout, folder }: ScenarioContext): Promise<Written> {
  const dataDir = join(folder, "1");
  const acknowledged = await killAfter(150, forkNode(checkout, dataDir, "embedded"));
  return { directories: [dataDir], acknowledged };
}

/** Kills a host and a lock-holding guest together, leaving their files and sockets in `lock/`. */
async function killedWhileShared({ checkout, folder }: ScenarioContext): Promise<Written> {
  const dataDir = join(folder, "1");
  const host = forkNode(checkout, dataDir, "host");
  const exited = once(host, "exit");
  try {
    await Promise.race([once(host, "message"), exited]);
    // Freeze the host first, so it cannot clean up after the guest and the guest cannot take over.
    const freeze = () => host.kill("SIGSTOP");
    const acknowledged = await killAfter(40, forkNode(checkout, dataDir, "guest"), freeze);
    return { directories: [dataDir], acknowledged, opening: { hasDeadHolders: true } };
  } finally {
    host.kill("SIGKILL");
    await exited;
  }
}

/** Kills a process that has jobs in every state, while its workers are running some of them. */
async function killedWithJobs({ checkout, folder }: ScenarioContext): Promise<Written> {
  const dataDir = join(folder, "1");
  await killAfter(1, forkNode(checkout, dataDir, "jobs"));
  return { directories: [dataDir], hasJobs: true, opening: { hasDeadHolders: true } };
}

/** Kills a process whose jobs are paused at every kind of wait. */
async function killedWithSteps(
  { checkout, folder }: ScenarioContext,
  role: "steps" | "journals",
): Promise<Written> {
  const dataDir = join(folder, "1");
  await killAfter(1, forkNode(checkout, dataDir, role, { logTailBytes: 0 }));
  return { directories: [dataDir], hasSteps: true, opening: { hasDeadHolders: true } };
}

/** An encrypted backup of the same jobs, most of which are only in its merged and plain pieces. */
async function continuousBackup({ checkout, folder }: ScenarioContext): Promise<Written> {
  const [backupTo, backupKey] = [join(folder, "backups"), "the key of this fixture"];
  await killAfter(1, forkNode(checkout, join(folder, "1"), "steps", { backupTo, backupKey }));
  for (const ending of [".0.log.enc", ".1.log.enc"]) {
    if (readdirSync(backupTo).some((name) => name.endsWith(ending))) continue;
    throw new Error(`the backup has no piece whose name ends with ${ending}`);
  }
  return { directories: [backupTo], hasSteps: true, opening: { backupKey, hasPieces: true } };
}

function forkNode(checkout: string, dataDir: string, role: string, settings = {}): ChildProcess {
  const args = [checkout, dataDir, role, JSON.stringify(settings)];
  return fork(join(import.meta.dirname, `killed-node-main${extname(import.meta.filename)}`), args);
}

/** Kills a writer once it has reported `count` writes, and returns all that it reported. */
async function killAfter(
  count: number,
  child: ChildProcess,
  before?: () => void,
): Promise<string[]> {
  const acknowledged: string[] = [];
  child.on("message", (line) => {
    acknowledged.push(String(line));
    if (acknowledged.length !== count) return;
    before?.();
    child.kill("SIGKILL");
  });
  const [, signal] = await once(child, "exit");
  if (signal !== "SIGKILL") throw new Error("the node exited before it was killed");
  return acknowledged;
}

async function etcdApi({ released, folder, addresses }: ScenarioContext): Promise<Written> {
  const dataDir = join(folder, "1");
  const config = { ...SMALL, dataDir, listen: addresses[0], etcd: true, logTailBytes: 0 };
  const [engine] = await startNodes(released.engine, [config]);
  const logins = await fillThroughEtcd(engine!.address!, addresses[1]!, () =>
    engine!.admin.saveSnapshot(),
  );
  await engine!.close();
  return { directories: [dataDir], logins, opening: { etcd: true } };
}

/** Restarts a node with a new address and a zone, and waits until the cluster records both. */
async function moved(
  { released, folder, addresses }: ScenarioContext,
  recordIn: "log" | "snapshot",
): Promise<Written> {
  const config = { ...SMALL, dataDir: join(folder, "1"), logTailBytes: 0 };
  const first = await released.engine.EmbeddedEngine.start({ ...config, listen: addresses[0] });
  await first.client().put("before", "the move");
  await first.close();
  const engine = await released.engine.EmbeddedEngine.start({
    ...config,
    listen: addresses[1],
    zone: "east",
  });
  while (!(await readAddresses(engine)).includes(`1 at ${addresses[1]} in east`)) await pause(50);
  if (recordIn === "snapshot") await engine.admin.saveSnapshot();
  await engine.client().put("after", "the move");
  await engine.close();
  return { directories: [config.dataDir], opening: { offline: true } };
}

async function backup(context: ScenarioContext): Promise<Written> {
  const directory = join(context.folder, "backup");
  mkdirSync(directory);
  const dataDir = join(context.folder, "1");
  const { released, addresses } = context;
  const config = { ...SMALL, dataDir, listen: addresses[0] };
  const [engine] = await startNodes(released.engine, [config]);
  const { logins } = await fillStore(engine!, async () => undefined);
  await pipeline(engine!.admin.downloadSnapshot(), createWriteStream(join(directory, BACKUP_NAME)));
  await engine!.close();
  // A restored cluster does not keep the old cluster's sessions.
  return { directories: [directory], logins };
}

/** A scheduled backup of the jobs, under the name that the release gave it. */
async function encryptedBackup(context: ScenarioContext): Promise<Written> {
  const { EmbeddedEngine: Engine } = context.released.engine;
  const config = { ...SMALL, dataDir: (await killedWithJobs(context)).directories[0]! };
  const filled = await Engine.start(config);
  // Backups are encrypted in chunks of 64 KiB, and this one must have more than one.
  for (let at = 0; at < 8; at++) await filled.client().put(`large/${at}`, `${at}`.repeat(8_000));
  await filled.close();
  const [backupTo, backupKey] = [join(context.folder, "backups"), "the key of this fixture"];
  mkdirSync(backupTo);
  // A store that has no backup yet takes one right after its start.
  const engine = await Engine.start({ ...config, backupTo, backupKey });
  while (findBackup(backupTo) === undefined) await pause(50);
  await engine.close();
  return { directories: [backupTo], hasJobs: true, opening: { backupKey } };
}

/** Trees with inner pages and large values, spread over the files of two checkpoints. */
async function pageFiles(context: ScenarioContext): Promise<Written> {
  const written = await oneNode(context, async (engine) => {
    const client = engine.client();
    for (let at = 100; at < 220; at++) await client.put(`paged/${at}`, `${at} `.repeat(12));
    await engine.admin.saveSnapshot();
    await client.put("paged/150", "rewritten");
    await client.delete("paged/151");
    await engine.admin.saveSnapshot();
  });
  removeSnapshots(written.directories[0]!);
  return written;
}

async function pageFilesWithJobs(context: ScenarioContext): Promise<Written> {
  const written = await killedWithJobs(context);
  const dataDir = written.directories[0]!;
  const engine = await context.released.engine.EmbeddedEngine.start({ ...SMALL, dataDir });
  await engine.waitReady();
  await engine.admin.saveSnapshot();
  await engine.close();
  removeSnapshots(dataDir);
  return written;
}

/**
 * A bulk load, whose events link to their values instead of storing them. Some links lead to the
 * current record, and some to the later event that replaced or deleted it.
 */
async function linkedHistory({ released, folder, addresses }: ScenarioContext): Promise<Written> {
  const dataDir = join(folder, "1");
  const config = { ...SMALL, dataDir, listen: addresses[0], logTailBytes: 0 };
  const [engine] = await startNodes(released.engine, [config]);
  const client = engine!.client();
  const put = (at: number) =>
    ({ kind: "put", key: `bulk/${at}`, value: `${at} `.repeat(12) }) as const;
  for (let at = 10; at < 30; at++) await client.put(put(at).key, put(at).value);
  const batch = Array.from({ length: 20 }, (_, at) => put(30 + at));
  await client
    .txn()
    .then(...batch)
    .commit();
  await client.delete("bulk/25");
  await client.delete("bulk/45");
  await client.put("bulk/22", "rewritten");
  await client.put("bulk/42", "rewritten");
  await engine!.admin.saveSnapshot();
  await engine!.close();
  removeSnapshots(dataDir);
  return { directories: [dataDir] };
}

/** `saveSnapshot` also takes a checkpoint. The node would remove the snapshot a minute later. */
function removeSnapshots(dataDir: string): void {
  const folder = join(dataDir, "snapshots");
  for (const name of readdirSync(folder)) rmSync(join(folder, name));
}
