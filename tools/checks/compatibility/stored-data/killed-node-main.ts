import type { EngineClient } from "d-engine";
import { loadReleased } from "./released.js";
import { SMALL } from "./stored-nodes.js";

/**
 * Writes until killed, and reports each acknowledged write to its parent. Arguments: the release's
 * checkout, the data directory, and `embedded`, `host` or `guest`.
 */
const callers = 8;
const keysEach = 4;
/** Far longer than any test: only the death of its holder can free the lock. */
const lockTtlMs = 24 * 3_600_000;

const [checkout = "", dataDir = "", role = ""] = process.argv.slice(2);

async function writeForever(client: EngineClient, caller: number): Promise<void> {
  for (let count = 0; ; count += 1) {
    const [key, value] = [`load/${caller}/${count % keysEach}`, `${count}`];
    const { revision } = await client.put(key, value);
    process.send?.(`${revision}: put ${key} = ${value} `);
  }
}

const { engine, coordination } = await loadReleased(checkout);
const Engine = role === "embedded" ? engine.EmbeddedEngine : engine.SharedEngine;
const client = (await Engine.start({ ...SMALL, dataDir })).client();
if (role === "host") {
  // The host only serves its guest. The listener keeps the process alive.
  process.on("message", () => undefined).send?.("hosting");
} else {
  if (role === "guest") await coordination.acquireLock(client, "job", { ttlMs: lockTtlMs });
  await Promise.all(Array.from({ length: callers }, (_, caller) => writeForever(client, caller)));
}
