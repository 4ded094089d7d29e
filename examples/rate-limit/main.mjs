/**
 * A fixed-window rate limit shared by all processes. Each call is one addition to a counter, which
 * expires after its window.
 *
 *     node examples/rate-limit/main.mjs [DIRECTORY]
 */
import { EmbeddedEngine } from "d-engine";
import { counter } from "d-engine/coordination";

const limit = 5;
const windowMs = 60_000;

/**
 * Counts a call by `who` and returns true, or returns false if it is over the limit.
 *
 * @param {import("d-engine").EngineClient} client
 * @param {string} who
 * @param {number} nowMs
 */
async function isAllowed(client, who, nowMs) {
  const calls = counter(client, `rate/${who}/${Math.floor(nowMs / windowMs)}`);
  return (await calls.add(1, { ttlMs: 2 * windowMs })) <= limit;
}

const engine = await EmbeddedEngine.start(process.argv[2] ?? "./data/rate-limit");
try {
  await engine.waitReady({ timeoutMs: 5_000 });
  const nowMs = Date.now();
  // Each call uses its own client, as separate processes would.
  const ask = (/** @type {number} */ atMs) => isAllowed(engine.client(), "customer-7", atMs);
  const asked = await Promise.all(Array.from({ length: 12 }, () => ask(nowMs)));
  const allowed = asked.filter(Boolean).length;
  console.log(`${allowed} of ${asked.length} calls within a limit of ${limit}`);
  console.log(`in the next window: ${await ask(nowMs + windowMs)}`);
} finally {
  await engine.close();
}
