/** Uses the common features once, and saves the bytecode that this has produced. */
const { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } = require("node:fs");
const { tmpdir } = require("node:os");
const { dirname, join } = require("node:path");
const { serialize } = require("node:v8");
const { cacheFile, lib, useCache } = require("./cached-modules.cjs");

/** @type {Map<string, import("node:vm").Script>} */
const scripts = new Map();
useCache((key, script) => scripts.set(key, script));

const { EmbeddedEngine, SharedEngine } = require("d-engine");
const { connect } = require("d-engine/client");
const { withLock } = require("d-engine/coordination");
const { queue } = require("d-engine/jobs");

/** @param {import("d-engine").EngineClient} client */
async function use(client) {
  await withLock(client, "lock", (lock) => lock.put("key", "value"));
  await client.getString("key");
  const jobs = queue(client, "jobs");
  await using _worker = jobs.work((job) => job.step("step", () => 1));
  await jobs.result((await jobs.add(null)).id);
}

/** @param {string} folder */
async function useEngines(folder) {
  {
    await using host = await SharedEngine.start(folder);
    await using guest = await SharedEngine.start(folder);
    for (const engine of [host, guest]) await use(engine.client());
  }
  const ports = { listen: "127.0.0.1:0", adminListen: "127.0.0.1:0" };
  await using server = await EmbeddedEngine.start({ dataDir: folder, ...ports, etcd: true });
  await using client = await connect([String(server.address)]);
  await use(client);
}

const folder = mkdtempSync(join(tmpdir(), "d-engine-code-cache-"));
process.on("exit", () => {
  rmSync(folder, { recursive: true });
  const cache = new Map([...scripts].map(([key, script]) => [key, script.createCachedData()]));
  // Another test run may be reading the file.
  mkdirSync(dirname(cacheFile), { recursive: true });
  writeFileSync(`${cacheFile}.${process.pid}`, serialize(cache));
  renameSync(`${cacheFile}.${process.pid}`, cacheFile);
});
void useEngines(folder).then(() => {
  process.argv.splice(2, Infinity, "get", "key", "--data-dir", folder);
  require(join(lib, "cli.cjs"));
});
