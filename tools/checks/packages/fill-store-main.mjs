/**
 * Starts an engine in memory and prints the limits of its store as JSON. With `fill`, it then writes until a put
 * fails, and adds the error code.
 *
 *   node fill-store-main.mjs fill|idle [OLD_GENERATION_MIB]
 *
 * The last argument moves the program into a worker thread with that resource limit.
 */
import { isMainThread, Worker } from "node:worker_threads";
import { EmbeddedEngine } from "d-engine";

const args = process.argv.slice(2);
const [work, workerMib] = args;

if (isMainThread && workerMib !== undefined) {
  const resourceLimits = { maxOldGenerationSizeMb: Number(workerMib) };
  new Worker(new URL(import.meta.url), { argv: args, resourceLimits });
} else {
  const settings = { adminListen: "127.0.0.1:0", requestTimeoutMs: 60_000 };
  const engine = await EmbeddedEngine.startInMemory(settings);
  await engine.waitReady();
  const metrics = await (await fetch(`http://${engine.adminAddress}/metrics`)).text();
  const limitOf = (/** @type {string} */ part) =>
    Number(
      new RegExp(`^d_engine_store_memory_max_bytes.of="${part}".* (\\d+)$`, "m").exec(metrics)?.[1],
    );
  const code = work === "fill" ? await fill(engine.client()) : undefined;
  console.log(JSON.stringify({ heapBytes: limitOf("heap"), totalBytes: limitOf("total"), code }));
  await engine.close();
}

/**
 * Keys are strings, so long ones fill the heap quickly.
 * @param {import("d-engine").EngineClient} client
 */
async function fill(client) {
  for (let at = 0; ; at += 100) {
    const keys = Array.from({ length: 100 }, (_, one) => String(at + one).padEnd(4_000, "k"));
    const results = await Promise.allSettled(keys.map((key) => client.put(key, "v")));
    const failed = results.find((result) => result.status === "rejected");
    if (failed !== undefined) return failed.reason.code;
  }
}
