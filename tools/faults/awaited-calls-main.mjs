// @ts-check
/*
 * Awaits each public API call in turn, with nothing else keeping the process alive. On exit, prints
 * the call that was still pending, if any, and the functions that the lists here do not cover.
 *
 *     node tools/faults/awaited-calls-main.mjs embedded|threaded DIRECTORY
 *     node tools/faults/awaited-calls-main.mjs remote ADDRESS
 */

import * as engines from "d-engine";
import * as clients from "d-engine/client";
import * as recipes from "d-engine/coordination";

/** @typedef {Record<string, (of: any) => unknown>} Calls */

/** A short timeout for calls that would otherwise wait forever. */
const timeout = { timeoutMs: 100 };
const [, , kind = "", place = ""] = process.argv;
let waitsFor = "";
let done = 0;
/** @type {string[]} */
const unlisted = [];

process.on("exit", () => {
  process.stdout.write(`${JSON.stringify({ waitsFor, done, unlisted })}\n`);
});

/** @param {string} name @param {() => unknown} call */
async function wait(name, call) {
  waitsFor = name;
  try {
    const result = /** @type {any} */ (await call());
    if (typeof result?.[Symbol.asyncIterator] === "function") for await (const _ of result) break;
  } catch (error) {
    // An engine error counts as a completed call; a bug in this file does not.
    if (!engines.isEngineError(error) && /** @type {any} */ (error).name !== "TimeoutError")
      throw error;
  }
  done += 1;
  waitsFor = "";
}

/** Methods that are synchronous, or only called by other methods. */
const skipped = new Set(
  "constructor client txn metrics serveThread getLocal getAtOnce assertHeld end endLeases checkOpen abandon has keys entries write query execute carry putWithLease stop endpointsFrom retryNow expectRetry prepare joinScope withoutLeaseLimit onClose closeAfter extendByPause outlastBlocks control watchFor endWatchesOf watchMembershipUntil".split(
    " ",
  ),
);

/**
 * Runs `calls`, and records every method of `of` that `calls` does not cover.
 *
 * @param {string} what @param {any} of @param {Calls} calls
 */
async function all(what, of, calls) {
  for (
    let type = of;
    type !== null && type !== Object.prototype;
    type = Object.getPrototypeOf(type)
  ) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(type))) {
      const isCall = typeof value === "function" && !skipped.has(name);
      if (isCall && !(name in calls)) unlisted.push(`${what}.${name}`);
    }
  }
  for (const [name, call] of Object.entries(calls)) await wait(`${what}.${name}`, () => call(of));
}

/** @param {any} c */
const close = (c) => c.close();

/** @type {Calls} */
const ofClient = {
  put: (c) => c.put("a", "b", timeout),
  get: (c) => c.get("a", timeout),
  getString: (c) => c.getString("a", timeout),
  getMulti: (c) => c.getMulti(["a"], timeout),
  getLinearizable: (c) => c.getLinearizable("a", timeout),
  getLease: (c) => c.getLease("a", timeout),
  getEventual: (c) => c.getEventual("a", timeout),
  putWithTtl: (c) => c.putWithTtl("t", "b", 60, timeout),
  compareAndSwap: (c) => c.compareAndSwap("a", "b", "c", timeout),
  scanPrefix: (c) => c.scanPrefix("a", timeout),
  range: (c) => c.range("a", timeout),
  pages: (c) => c.pages("a", timeout),
  deleteRange: (c) => c.deleteRange("b", timeout),
  delete: (c) => c.delete("c", timeout),
  compact: (c) => c.compact(1, timeout),
  leases: (c) => c.leases(timeout),
  leaseTimeToLive: (c) => c.leaseTimeToLive(7, timeout),
  listMembers: (c) => c.listMembers(timeout),
  getLeaderId: (c) => c.getLeaderId(timeout),
  watchMembership: (c) => c.watchMembership(),
  watch: (c) => c.watch("a", { signal: AbortSignal.timeout(100) }),
  commit: (c) => c.txn().then({ kind: "put", key: "x", value: "y" }).commit(timeout),
  grantLease: async (c) =>
    all("lease", await c.grantLease(60_000, timeout), {
      timeToLive: (lease) => lease.timeToLive(timeout),
      revoke: (lease) => lease.revoke(timeout),
    }),
  openSession: async (c) => {
    const session = await c.openSession();
    await wait("session.put", () => session.put("s", "1"));
    await wait("session.settle", () => session.settle(timeout));
    await wait("session.close", () => session.close());
  },
};

/** @type {Calls} */
const ofAdmin = {
  members: (a) => a.members(timeout),
  status: (a) => a.status(timeout),
  saveSnapshot: (a) => a.saveSnapshot(),
  downloadSnapshot: (a) => a.downloadSnapshot(),
  addMember: (a) => a.addMember({ id: 9, address: "127.0.0.1:9" }, timeout),
  promoteMember: (a) => a.promoteMember(9, timeout),
  removeMember: (a) => a.removeMember(9, timeout),
  replaceMember: (a) => a.replaceMember(9, timeout),
  transferLeadership: (a) => a.transferLeadership(2, timeout),
  verify: (a) => a.verify(timeout),
  backUp: (a) => a.backUp(timeout),
  space: (a) => a.space(timeout),
  compact: (a) => a.compact(timeout),
  listKeys: (a) => a.listKeys(timeout),
  describeKey: (a) => a.describeKey("k", timeout),
  close,
};

/** @type {Calls} */
const ofAuth = {
  describe: (a) => a.describe(timeout),
  addRole: (a) => a.addRole("r", timeout),
  grantPermission: (a) => a.grantPermission("r", "a", "read", timeout),
  revokePermission: (a) => a.revokePermission("r", "a", timeout),
  addUser: (a) => a.addUser("u", { password: "correct horse" }),
  setPassword: (a) => a.setPassword("u", "battery staple"),
  grantRole: (a) => a.grantRole("u", "r", timeout),
  revokeRole: (a) => a.revokeRole("u", "r", timeout),
  createToken: (a) => a.createToken("u", "t", timeout),
  deleteToken: (a) => a.deleteToken("u", "t", timeout),
  deleteUser: (a) => a.deleteUser("u", timeout),
  deleteRole: (a) => a.deleteRole("r", timeout),
  enable: (a) => a.enable(timeout),
  disable: (a) => a.disable(timeout),
  close,
};

/** Each recipe is made to wait longer than a single call takes. @type {Calls} */
const ofRecipes = {
  withLock: (c) =>
    recipes.withLock(c, "l", () =>
      wait("a held lock", () => recipes.withLock(c, "l", close, timeout)),
    ),
  acquireLock: async (c) => {
    const lock = await recipes.acquireLock(c, "l");
    await wait("a lock that is taken", () => recipes.acquireLock(c, "l", timeout));
    await lock.release();
  },
  breakLock: (c) => recipes.breakLock(c, "free"),
  listLocks: (c) => recipes.listLocks(c),
  listSchedules: (c) => recipes.listSchedules(c),
  runScheduleNow: (c) => recipes.runScheduleNow(c, "none", timeout),
  tryLock: async (c) => (await recipes.tryLock(c, "l"))?.release(),
  elect: async (c) => {
    const leadership = await recipes.elect(c, "e");
    await wait("a second candidate", () => recipes.elect(c, "e", timeout));
    await wait("proclaim", () => leadership.proclaim("x"));
    await wait("resign", () => leadership.resign());
  },
  observe: (c) => recipes.observe(c, "e", { signal: AbortSignal.timeout(100) }),
  runAsLeader: (c) => recipes.runAsLeader(c, "e", () => undefined),
  barrier: async (c) => {
    await wait("barrier.wait", () => recipes.barrier(c, "b", 2).wait(timeout));
    await wait("barrier.reset", () => recipes.barrier(c, "b", 2).reset(timeout));
  },
  counter: (c) =>
    all("counter", recipes.counter(c, "c"), {
      add: (counter) => counter.add(1),
      get: (counter) => counter.get(timeout),
      close,
    }),
  channel: (c) =>
    all("channel", recipes.channel(c, "c"), {
      publish: (channel) => channel.publish(1),
      async subscribe(channel) {
        const events = await channel.subscribe();
        await Promise.all([events.next(), channel.publish(2)]);
        await events.return();
      },
    }),
  once: (c) => recipes.once(c, "o", () => 1),
  transact: (c) => recipes.transact(c, async (tx) => tx.put("t", `${await tx.getString("a")}`)),
  records: (c) => recipes.records(c, "r/").update("k", () => 1),
  onlyOne: (c) => recipes.onlyOne(c, "i", () => 1)(),
  semaphore: (c) =>
    all("semaphore", recipes.semaphore(c, "s", 1), {
      withPermit: (s) => s.withPermit(() => wait("no permit", () => s.withPermit(close, timeout))),
      tryAcquire: async (s) => (await s.tryAcquire())?.release(),
    }),
  map: (c) =>
    all("map", recipes.map(c, "m/"), {
      ready: (m) => m.ready(),
      set: (m) => m.set("k", 1),
      delete: (m) => m.delete("k"),
      at: (m) => m.at(1e9, timeout),
      get: (m) => m.get("k"),
      changes: (m) => Promise.race([m.changes().next(), m.at(1e9, timeout)]),
      close,
    }),
  register: async (c) =>
    all("registration", await recipes.register(c, "api", "1", {}), {
      ready: (r) => r.ready(timeout),
      update: (r) => r.update({ a: 1 }),
      close,
    }),
  discover: async (c) => {
    const services = recipes.discover(c, "api");
    await wait("discover.ready", () => services.ready());
    await services.close();
  },
  schedule: (c) => recipes.schedule(c, "n", "0 0 1 1 *", () => undefined).close(),
};

/** Records the exported functions (not classes) that the lists above do not cover. */
function listFunctions() {
  const known = new Set([...Object.keys(ofRecipes), "jsonCodec"]);
  for (const [name, value] of Object.entries(recipes)) {
    if (/^[a-z]/.test(name) && typeof value === "function" && !known.has(name)) unlisted.push(name);
  }
  const started =
    "asText isEngineError loadConfig connectAdmin connectAuth inspectSnapshot restoreDirectory verifyBackup exportKeys importKeys nodeFileStorage openFileStorage";
  for (const [name, value] of Object.entries(engines)) {
    const isListed = started.split(" ").includes(name) || /^[A-Z]/.test(name);
    if (typeof value === "function" && !isListed) unlisted.push(name);
  }
}

/** @type {Calls} */
const ofEngine = {
  waitReady: (e) => e.waitReady(),
  metrics: (e) => e.metrics(),
  leaderChangeNotifier: (e) => e.leaderChangeNotifier(),
  watchMembership: (e) => e.watchMembership(),
  // An engine in a thread has no such method.
  skipTime: (e) => e.skipTime?.(1),
};

listFunctions();
if (kind === "remote") {
  await wait("connect", () => clients.connect([place]));
  const client = await clients.connect([place]);
  const { refresh, clusterView } = {
    refresh: (/** @type {any} */ c) => c.refresh(timeout),
    clusterView: (/** @type {any} */ c) => c.clusterView(timeout),
  };
  await all("client", client, { ...ofClient, ...ofRecipes, refresh, clusterView, close });
  await all("admin", engines.connectAdmin([place]), ofAdmin);
  await all("auth", engines.connectAuth([place]), ofAuth);
} else {
  const Engine = kind === "threaded" ? engines.ThreadedEngine : engines.EmbeddedEngine;
  const start = () => Engine.start({ dataDir: place, segmentBytes: 4 * 1024 * 1024 });
  /** @type {any} */
  let engine;
  await wait("start", async () => {
    engine = await start();
  });
  await all("client", engine.client(), { ...ofClient, ...ofRecipes, close });
  await all("admin", engine.admin, ofAdmin);
  await all("auth", engine.auth, ofAuth);
  await all("engine", engine, { ...ofEngine, close });
  // An open engine with no pending call must not keep the process alive.
  const left = await start();
  await left.waitReady();
  await recipes.tryLock(left.client(), "left");
}
