// @ts-check
/*
 * Awaits every call of the public API, one after the other, with nothing else that keeps the process. At
 * its end it says what it was waiting for, if anything, and which functions no list here names.
 *
 *     node tools/checks/awaited-calls-main.mjs embedded|threaded DIRECTORY
 *     node tools/checks/awaited-calls-main.mjs remote ADDRESS
 */
import * as clients from "@d-engine/client";
import * as recipes from "@d-engine/coordination";
import * as engines from "d-engine";

/** @typedef {Record<string, (of: any) => unknown>} Calls */

/** For what never comes. */
const bounds = { timeoutMs: 100 };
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
    // A refusal is an answer, too; a mistake in this file is not.
    if (!engines.isEngineError(error) && /** @type {any} */ (error).name !== "TimeoutError")
      throw error;
  }
  done += 1;
  waitsFor = "";
}

/** What returns no promise, or is what the others call. */
const passedOver = new Set(
  "constructor client txn metrics serveThread getLocal getAtOnce assertHeld end endLeases elected abandon has keys entries write query execute carry putWithLease stop endpointsFrom retryNow expectRetry".split(
    " ",
  ),
);

/**
 * Each method of `of` must be named in `calls`.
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
      const isCall = typeof value === "function" && !passedOver.has(name);
      if (isCall && !(name in calls)) unlisted.push(`${what}.${name}`);
    }
  }
  for (const [name, call] of Object.entries(calls)) await wait(`${what}.${name}`, () => call(of));
}

/** @param {any} c */
const close = (c) => c.close();

/** @type {Calls} */
const ofClient = {
  put: (c) => c.put("a", "b", bounds),
  get: (c) => c.get("a", bounds),
  getString: (c) => c.getString("a", bounds),
  getMulti: (c) => c.getMulti(["a"], bounds),
  getLinearizable: (c) => c.getLinearizable("a", bounds),
  getLease: (c) => c.getLease("a", bounds),
  getEventual: (c) => c.getEventual("a", bounds),
  putWithTtl: (c) => c.putWithTtl("t", "b", 60, bounds),
  compareAndSwap: (c) => c.compareAndSwap("a", "b", "c", bounds),
  scanPrefix: (c) => c.scanPrefix("a", bounds),
  range: (c) => c.range("a", bounds),
  pages: (c) => c.pages("a", bounds),
  deleteRange: (c) => c.deleteRange("b", bounds),
  delete: (c) => c.delete("c", bounds),
  compact: (c) => c.compact(1, bounds),
  leases: (c) => c.leases(bounds),
  leaseTimeToLive: (c) => c.leaseTimeToLive(7, bounds),
  listMembers: (c) => c.listMembers(bounds),
  getLeaderId: (c) => c.getLeaderId(bounds),
  watchMembership: (c) => c.watchMembership(),
  watch: (c) => c.watch("a", { signal: AbortSignal.timeout(100) }),
  commit: (c) => c.txn().then({ kind: "put", key: "x", value: "y" }).commit(bounds),
  grantLease: async (c) =>
    all("lease", await c.grantLease(60_000, bounds), {
      timeToLive: (lease) => lease.timeToLive(bounds),
      revoke: (lease) => lease.revoke(bounds),
    }),
  openSession: async (c) => {
    const session = await c.openSession();
    await wait("session.put", () => session.put("s", "1"));
    await wait("session.settle", () => session.settle(bounds));
    await wait("session.close", () => session.close());
  },
};

/** @type {Calls} */
const ofAdmin = {
  members: (a) => a.members(bounds),
  status: (a) => a.status(bounds),
  saveSnapshot: (a) => a.saveSnapshot(),
  downloadSnapshot: (a) => a.downloadSnapshot(),
  addMember: (a) => a.addMember({ id: 9, address: "127.0.0.1:9" }, bounds),
  promoteMember: (a) => a.promoteMember(9, bounds),
  removeMember: (a) => a.removeMember(9, bounds),
  replaceMember: (a) => a.replaceMember(9, bounds),
  transferLeadership: (a) => a.transferLeadership(2, bounds),
  close,
};

/** @type {Calls} */
const ofAuth = {
  describe: (a) => a.describe(bounds),
  addRole: (a) => a.addRole("r", bounds),
  grantPermission: (a) => a.grantPermission("r", "a", "read", bounds),
  revokePermission: (a) => a.revokePermission("r", "a", bounds),
  addUser: (a) => a.addUser("u", { password: "correct horse" }),
  setPassword: (a) => a.setPassword("u", "battery staple"),
  grantRole: (a) => a.grantRole("u", "r", bounds),
  revokeRole: (a) => a.revokeRole("u", "r", bounds),
  createToken: (a) => a.createToken("u", "t", bounds),
  deleteToken: (a) => a.deleteToken("u", "t", bounds),
  deleteUser: (a) => a.deleteUser("u", bounds),
  deleteRole: (a) => a.deleteRole("r", bounds),
  enable: (a) => a.enable(bounds),
  disable: (a) => a.disable(bounds),
  close,
};

/** Each is made to wait for longer than a call takes. @type {Calls} */
const ofRecipes = {
  withLock: (c) =>
    recipes.withLock(c, "l", () =>
      wait("a held lock", () => recipes.withLock(c, "l", close, bounds)),
    ),
  acquireLock: async (c) => {
    const lock = await recipes.acquireLock(c, "l");
    await wait("a lock that is taken", () => recipes.acquireLock(c, "l", bounds));
    await lock.release();
  },
  tryLock: async (c) => (await recipes.tryLock(c, "l"))?.release(),
  elect: async (c) => {
    const leadership = await recipes.elect(c, "e");
    await wait("a second candidate", () => recipes.elect(c, "e", bounds));
    await wait("proclaim", () => leadership.proclaim("x"));
    await wait("resign", () => leadership.resign());
  },
  observe: (c) => recipes.observe(c, "e", { signal: AbortSignal.timeout(100) }),
  runAsLeader: (c) => recipes.runAsLeader(c, "e", () => undefined),
  barrier: async (c) => {
    await wait("barrier.wait", () => recipes.barrier(c, "b", 2).wait(bounds));
    await wait("barrier.reset", () => recipes.barrier(c, "b", 2).reset(bounds));
  },
  counter: (c) =>
    all("counter", recipes.counter(c, "c"), {
      add: (counter) => counter.add(1),
      get: (counter) => counter.get(bounds),
      close,
    }),
  once: (c) => recipes.once(c, "o", () => 1),
  onlyOne: (c) => recipes.onlyOne(c, "i", () => 1)(),
  semaphore: (c) =>
    all("semaphore", recipes.semaphore(c, "s", 1), {
      withPermit: (s) => s.withPermit(() => wait("no permit", () => s.withPermit(close, bounds))),
      tryAcquire: async (s) => (await s.tryAcquire())?.release(),
    }),
  map: (c) =>
    all("map", recipes.map(c, "m/"), {
      ready: (m) => m.ready(),
      set: (m) => m.set("k", 1),
      delete: (m) => m.delete("k"),
      at: (m) => m.at(1e9, bounds),
      get: (m) => m.get("k"),
      changes: (m) => Promise.race([m.changes().next(), m.at(1e9, bounds)]),
      close,
    }),
  register: async (c) =>
    all("registration", await recipes.register(c, "api", "1", {}), {
      ready: (r) => r.ready(bounds),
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

/** What exports name beside types: all that is a function and no class must be called above. */
function listFunctions() {
  const known = new Set([...Object.keys(ofRecipes), "jsonCodec"]);
  for (const [name, value] of Object.entries(recipes)) {
    if (/^[a-z]/.test(name) && typeof value === "function" && !known.has(name)) unlisted.push(name);
  }
  const started =
    "isEngineError loadConfig connectAdmin connectAuth inspectSnapshot restoreDirectory verifyBackup";
  for (const [name, value] of Object.entries(engines)) {
    const isListed = started.split(" ").includes(name) || /^[A-Z]/.test(name);
    if (typeof value === "function" && !isListed) unlisted.push(name);
  }
}

/** @type {Calls} */
const ofEngine = {
  waitReady: (e) => e.waitReady(),
  leaderChangeNotifier: (e) => e.leaderChangeNotifier(),
  watchMembership: (e) => e.watchMembership(),
};

listFunctions();
if (kind === "remote") {
  await wait("connect", () => clients.connect([place]));
  const client = await clients.connect([place]);
  const { refresh, clusterView } = {
    refresh: (/** @type {any} */ c) => c.refresh(bounds),
    clusterView: (/** @type {any} */ c) => c.clusterView(bounds),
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
  if (kind === "embedded") {
    await all("admin", engine.admin, ofAdmin);
    await all("auth", engine.auth, ofAuth);
  }
  await all("engine", engine, { ...ofEngine, close });
  // Left open, and nobody awaits anything: the process ends all the same.
  const left = await start();
  await left.waitReady();
  await recipes.tryLock(left.client(), "left");
}
