/* An object of each type in the API reference, and valid arguments for its calls. */
import { join } from "node:path";
import { expect } from "vitest";
import * as bullmq from "../../src/adapters/bullmq/index.ts";
import * as expressRateLimit from "../../src/adapters/express-rate-limit/index.ts";
import * as expressSession from "../../src/adapters/express-session/index.ts";
import * as ioredis from "../../src/adapters/ioredis/index.ts";
import * as keyv from "../../src/adapters/keyv/index.ts";
import * as nestjs from "../../src/adapters/nestjs/index.ts";
import * as throttler from "../../src/adapters/nestjs-throttler/index.ts";
import * as nodeCron from "../../src/adapters/node-cron/index.ts";
import * as socketIo from "../../src/adapters/socket.io/index.ts";
import * as unstorage from "../../src/adapters/unstorage/index.ts";
import * as clientExports from "../../src/client/index.ts";
import * as recipes from "../../src/coordination/index.ts";
import * as framework from "../../src/framework/index.ts";
import * as consoleExports from "../../src/host/console.ts";
import * as engines from "../../src/index.ts";
import * as jobs from "../../src/jobs/index.ts";
import * as testing from "../../src/testing/index.ts";

export const publicNames: Record<string, unknown> = Object.assign(
  {},
  ...[engines, clientExports, jobs, recipes, consoleExports, framework, testing, bullmq, ioredis],
  ...[expressRateLimit, expressSession, keyv, nestjs, throttler, nodeCron, socketIo, unstorage],
);

/** A listening engine, and one of each other kind, on which the objects are made. */
export interface Stage {
  readonly engine: engines.EmbeddedEngine;
  readonly shared: engines.SharedEngine;
  readonly threaded: engines.ThreadedEngine;
  readonly remote: clientExports.RemoteClient;
  readonly folder: string;
}

/** Runs a call on one object, and resolves to what the call has thrown. */
export type Receiver = (call: (receiver: object) => unknown) => Promise<unknown>;

async function thrownBy(call: () => unknown): Promise<unknown> {
  try {
    const result = await call();
    // A stream reports its errors to its reader.
    if (Symbol.asyncIterator in Object(result))
      for await (const _ of result as AsyncIterable<unknown>) break;
    return "no error";
  } catch (error) {
    return error;
  }
}

/** Makes a new object for each call, and closes it afterward. */
function fresh(make: () => unknown): Receiver {
  return async (call) => {
    const receiver = Object(await make());
    try {
      return await thrownBy(() => call(receiver));
    } finally {
      await (receiver[Symbol.asyncDispose] ?? receiver.return)?.call(receiver);
    }
  };
}

function kept(receiver: object): Receiver {
  return (call) => thrownBy(() => call(receiver));
}

/** For an object that exists only inside a callback. */
function within(enter: (use: (receiver: object) => unknown) => unknown): Receiver {
  return (call) => thrownBy(() => enter(call));
}

function machine() {
  const skip = (index: engines.LogIndex) => {
    state.lastApplied = index;
  };
  const state = { lastApplied: 0 as engines.LogIndex, apply: skip, skip };
  return { storage: new engines.MemoryStorage(), stateMachine: state };
}

async function inJob(client: clientExports.EngineClient, use: (job: object) => unknown) {
  const queue = jobs.queue(client, "handlers");
  const { id } = await queue.add(null, { attempts: 1 });
  await using _ = queue.work(async (job) => void (await use(job)), { onError: () => undefined });
  await queue.result(id);
}

/** Returns the objects that implement a type, in each of their forms. */
export function receiversOf(type: string, stage: Stage): Receiver[] {
  const { engine, shared, threaded, remote } = stage;
  const client = engine.client();
  const clients = [client, shared.client(), threaded.client(), remote];
  const address = [engine.address!];
  /** A feature is another object until the promise of its client has resolved. */
  const feature = (make: (given: never) => unknown) => [
    fresh(() => make(client as never)),
    within((use) => {
      const early = Object(make(Promise.resolve(client) as never));
      return Promise.try(use, early).finally(() => early[Symbol.asyncDispose]?.());
    }),
  ];
  const simulated = (pick: (cluster: testing.SimulatedCluster) => object) => [
    within((use) =>
      testing.simulate({ seed: 1, nodes: 1 }, async (cluster) => void (await use(pick(cluster)))),
    ),
  ];
  const holds = () => [
    fresh(() => recipes.acquireLock(client, "held")),
    fresh(() => recipes.elect(client, "held")),
  ];
  const table: Record<string, () => Receiver[]> = {
    "": () => [kept(publicNames)],
    EngineClient: () => [...clients.map(kept), fresh(() => remote.openSession())],
    ForwardingClient: () => [kept(client)],
    RemoteClient: () => [kept(remote)],
    ClientSession: () => [fresh(() => remote.openSession())],
    Watch: () => clients.map((one) => fresh(() => one.watch("a"))),
    // Awaiting a transaction would call its `then`.
    Txn: () => [within((use) => commit(use(client.txn())))],
    HeldTxn: () => [
      within((use) => recipes.withLock(client, "held", (lock) => commit(use(lock.txn())))),
    ],
    Lease: () => [fresh(() => client.grantLease(60_000))],
    ClusterAdmin: () => [
      ...[engine, shared, threaded].map(({ admin }) => kept(admin)),
      fresh(() => clientExports.connectAdmin(address)),
    ],
    AuthAdmin: () => [fresh(() => clientExports.connectAuth(address))],
    Queue: () => feature((given) => jobs.queue(given, "q")),
    Job: () => [within((use) => inJob(client, use))],
    Worker: () => feature((given) => jobs.queue(given, "idle").work(() => undefined)),
    JobEvents: () => feature((given) => jobs.queue(given, "q").events()),
    QueueInspector: () => feature((given) => bullmq.inspectQueue(given, "q")),
    Records: () => feature((given) => recipes.records(given, "r/")),
    RecordWatch: () => feature((given) => recipes.records(given, "r/").watch()),
    Transaction: () => [within((use) => recipes.transact(client, use))],
    TransactionRecords: () => [
      within((use) => recipes.transact(client, (tx) => use(recipes.records(client, "r/").in(tx)))),
    ],
    Schedule: () => feature((given) => recipes.schedule(given, "s", "0 0 1 1 *", () => undefined)),
    Lock: () => holds().slice(0, 1),
    Held: holds,
    Leadership: () => holds().slice(1),
    Semaphore: () => feature((given) => recipes.semaphore(given, "s", 1)),
    Counter: () => feature((given) => recipes.counter(given, "c")),
    LiveMap: () => [fresh(() => recipes.map(client, "m/"))],
    Channel: () => feature((given) => recipes.channel(given, "c")),
    Subscription: () => [fresh(() => recipes.channel(client, "c").subscribe())],
    Registration: () => [fresh(() => recipes.register(client, "s", "a", 1))],
    Barrier: () => feature((given) => recipes.barrier(given, "b", 1)),
    Engine: () => [engine, shared, threaded].map(kept),
    EmbeddedEngine: () => [kept(engine)],
    SharedEngine: () => [kept(shared)],
    CustomEngine: () => [fresh(() => engines.EmbeddedEngine.startCustom(machine()))],
    MemoryStorage: () => [kept(new engines.MemoryStorage())],
    SimulatedCluster: () => simulated((cluster) => cluster),
    SimulatedClock: () => simulated((cluster) => cluster.clock),
  };
  return (table[type] ?? expect.unreachable(`add an object of the type ${type}`))();
}

/** The steps of a transaction are checked when it commits. */
function commit(txn: unknown): unknown {
  return txn instanceof Promise ? txn : (txn as clientExports.Txn).commit();
}

/** Returns arguments by the name of their parameter, or by the call and that name. */
export function samplesOf({ engine, folder }: Stage): Record<string, unknown> {
  const each = (names: string, value: unknown) => names.split(" ").map((name) => [name, value]);
  const dataDir = join(folder, "unused");
  const work = () => undefined;
  return {
    ...Object.fromEntries([
      ...each(
        "key value expected prefix selection name id user role password service text data",
        "a",
      ),
      ...each("queue", "other"),
      ...each(
        "ttlMs ttlSecs revision ids limit parties by ms delayMs durationMs withinMs target date",
        1,
      ),
      ...each("work handler change write serve test run start condition", work),
      ...each("keys jobs pieces input", []),
      ...each("dataDir directory path output", dataDir),
      ...each("clock how signal", undefined),
      ...each("config given", { dataDir }),
    ]),
    client: engine.client(),
    source: engine,
    "exportKeys source": engine.admin,
    endpoints: [engine.address],
    cron: "0 0 1 1 *",
    state: "waiting",
    right: "read",
    command: Uint8Array.of(1),
    result: {},
    member: { id: 2, address: engine.address },
    parts: machine(),
    tx: { attach: work },
    range: { from: 1, to: 1 },
    fault: { kind: "pause", target: 1, durationMs: 1 },
    "...conditions": { key: "a", exists: true, noSuchOption: 1 },
    "...steps": { kind: "delete", keys: "a", noSuchOption: 1 },
    "...groups": { noSuchOption: 1 },
    "AuthAdmin.grantPermission keys": "a",
    "AuthAdmin.revokePermission keys": "a",
    ...Object.fromEntries(
      [
        "EngineClient.leaseTimeToLive",
        "ClusterAdmin.replaceMember",
        "ClusterAdmin.transferLeadership",
        "SimulatedCluster.restart",
      ].map((call) => [`${call} id`, 1]),
    ),
    "TransactionRecords.list selection": { noSuchOption: 1 },
    "restoreDirectory options": { file: dataDir, dataDir },
    "simulateSeeds options": { from: 1, to: 1 },
    "simulateStateMachine options": { seed: 1, create: work, command: work, fingerprint: work },
  };
}
