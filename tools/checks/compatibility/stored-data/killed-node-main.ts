import type { EngineClient } from "../../../../src/index.ts";
import { fillApplication, openApplication } from "./application.ts";
import { fillJobs } from "./fill-jobs.ts";
import { fillJournals, fillSteps } from "./fill-steps.ts";
import { loadReleased } from "./released.ts";
import { openStepQueues } from "./step-handlers.ts";
import { SMALL } from "./stored-nodes.ts";

/**
 * Writes until killed, and reports each acknowledged write to its parent. Arguments: the release's
 * checkout, the data directory, and `embedded`, `host` or `guest`. With `jobs`, `steps`, `journals` or
 * `application`, it fills job queues instead, and reports once when it has finished. Settings may follow as JSON.
 */
const callers = 8;
const keysEach = 4;
/** The later changes of `fillSteps` are only in the log. */
const changesInSnapshot = 9;
/** Far longer than any test: only the death of its holder can free the lock. */
const lockTtlMs = 24 * 3_600_000;

const [checkout = "", dataDir = "", role = "", settings = "{}"] = process.argv.slice(2);

async function writeForever(client: EngineClient, caller: number): Promise<void> {
  for (let count = 0; ; count += 1) {
    const [key, value] = [`load/${caller}/${count % keysEach}`, `${count}`];
    const { revision } = await client.put(key, value);
    process.send?.(`${revision}: put ${key} = ${value} `);
  }
}

// A stack trace would store the paths of the recording machine.
Error.stackTraceLimit = 0;
const released = loadReleased(checkout);
const { engine, coordination } = released;
const Engine = role === "embedded" ? engine.EmbeddedEngine : engine.SharedEngine;
// With no tail the log is truncated at a snapshot, so older jobs are only in the snapshot.
const started = await Engine.start({
  ...SMALL,
  dataDir,
  ...(role === "jobs" && { logTailBytes: 0 }),
  ...JSON.parse(settings),
});
const client = started.client();
if (role === "host") {
  // The host only serves its guest. The listener keeps the process alive.
  process.on("message", () => undefined).send?.("hosting");
} else if (role === "jobs") {
  await fillJobs(released, client, () => started.admin.saveSnapshot());
  // Without the history, `expected.json` is a fraction of the size.
  await client.compact((await client.put("last", "one")).revision);
  process.send?.("filled");
} else if (role === "steps" || role === "journals") {
  const backUp = async () => JSON.parse(settings).backupTo && (await started.admin.backUp());
  const queues = openStepQueues(released.queue, client);
  if (role === "journals") await fillJournals(queues, () => started.admin.saveSnapshot());
  else {
    await fillSteps(queues, async (changes) => {
      if (changes === changesInSnapshot) await started.admin.saveSnapshot();
      await backUp();
    });
  }
  await client.compact((await client.put("last", "one")).revision);
  await backUp();
  process.send?.("filled");
} else if (role === "application") {
  await started.admin.backUp();
  await fillApplication(openApplication(released, client));
  await client.compact((await client.put("last", "one")).revision);
  await started.admin.backUp();
  process.send?.("filled");
} else {
  if (role === "guest") await coordination.acquireLock(client, "job", { ttlMs: lockTtlMs });
  await Promise.all(Array.from({ length: callers }, (_, caller) => writeForever(client, caller)));
}
