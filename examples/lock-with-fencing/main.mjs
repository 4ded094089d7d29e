/**
 * Shows why fencing tokens matter. A lock holder stalls and loses the lock. Its late write does no
 * harm, because the external store rejects tokens lower than the highest it has seen.
 *
 *     node examples/lock-with-fencing/main.mjs [DIRECTORY]
 */

import { EmbeddedEngine } from "d-engine";
import { withLock } from "d-engine/coordination";

/** An external store. To support fencing, it only has to remember the highest token. */
class Archive {
  #highest = 0;

  /** @param {string} what @param {number} token */
  write(what, token) {
    if (token < this.#highest) {
      console.log(`archive: refused "${what}" with token ${token}, ${this.#highest} was here`);
      return;
    }
    this.#highest = token;
    console.log(`archive: "${what}"`);
  }
}

const engine = await EmbeddedEngine.start(process.argv[2] ?? "./data/lock-with-fencing");
try {
  await engine.waitReady({ timeoutMs: 5_000 });
  const archive = new Archive();
  const [sleeper, other] = [engine.client(), engine.client()];

  const slow = withLock(
    sleeper,
    "archive",
    async (lock) => {
      console.log("the first has the lock");
      // Simulate a long pause, such as garbage collection or a suspended machine.
      const woken = stall(sleeper, lock);
      await woken;
      archive.write("late work of the first", lock.token);
    },
    { ttlMs: 1_000 },
  ).catch((error) => console.log(`the first holder gets ${error.code}`));

  await withLock(other, "archive", async (lock) => {
    console.log("the second has the lock");
    archive.write("work of the second", lock.token);
  });
  await slow;
} finally {
  await engine.close();
}

/**
 * Stops renewing the lease, as a frozen process would, and wakes after the lock is lost.
 *
 * @param {import("d-engine").EngineClient} client
 * @param {import("d-engine/coordination").Lock} lock
 */
async function stall(client, lock) {
  await client.close();
  await new Promise((resolve) => setTimeout(resolve, 2_500));
  console.log(`the first wakes; held: ${lock.isHeld}`);
}
