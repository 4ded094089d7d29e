// A test process for jobs-busy.test.ts. Its argument holds the engine's class and directory, and the
// options of its workers. It works on the queue `name` of both APIs, adds `job` or a line of its
// input to each, and prints what happens.
import { EventEmitter, once } from "node:events";
import { writeSync } from "node:fs";
import { Queue, Worker } from "bullmq";
import { bullmqBackend } from "../../lib/adapters/bullmq.cjs";
import { withLock } from "../../lib/coordination.cjs";
import { EmbeddedEngine, SharedEngine, ThreadedEngine } from "../../lib/index.cjs";
import { queue } from "../../lib/jobs.cjs";

const { kind = "SharedEngine", dataDir, name, ttlMs, job } = JSON.parse(process.argv[2]);
const say = (line) => writeSync(1, `${line}\n`);
const engines = { EmbeddedEngine, SharedEngine, ThreadedEngine };
const client = (await engines[kind].start(dataDir)).client();
const input = once(process.stdin, "data");
const events = new EventEmitter();
const [bothRunning, unblocked] = [once(events, "both running"), once(events, "unblocked")];
let running = 0;

/** Waits until a job of each API is running. One of them then blocks, or both wait for the test. */
async function handle(api, { blockMs }, signal) {
  say(`${api} started`);
  signal?.addEventListener("abort", () => say(`${api} aborted`));
  if (++running === 2) events.emit("both running");
  await bothRunning;
  if (blockMs === undefined) {
    await withLock(client, api, async (lock) => {
      say(`${api} locked`);
      await input;
      await client.get("a call that waits for the host");
      await lock.put(api, "written under the lock");
    });
  } else if (api === "queue") {
    // This write is in flight during the block.
    const added = queue(client, "other").add(null);
    await client.get("gives it time to be sent");
    // This one has not reached the log when the block begins.
    const put = client.put("k", "v");
    say("blocking");
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, blockMs);
    await Promise.all([added, put]);
    events.emit("unblocked");
  } else await unblocked;
}

const backend = bullmqBackend(client, { ttlMs });
const own = queue(client, name);
own.work(({ data, signal }) => handle("queue", data, signal), {
  ttlMs,
  onError: (error) => say(`queue error ${error.code}`),
});
new Worker(name, ({ data }) => handle("bullmq", data), { connection: {} }, backend)
  .on("completed", () => say("bullmq completed"))
  .on("failed", (_, error) => say(`bullmq failed ${error.message}`))
  .on("error", (error) => say(`bullmq error ${error.message}`));
if (job === undefined) say("ready");
const data = job ?? JSON.parse(await input);
await new Queue(name, { connection: {} }, backend).add("a", data);
await own.result((await own.add(data)).id);
say("queue completed");
