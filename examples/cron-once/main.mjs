/**
 * Three clients share a cron schedule, as separate processes would. Only one runs each job.
 *
 *     node examples/cron-once/main.mjs [DIRECTORY]
 */
import { once } from "node:events";
import { EmbeddedEngine } from "d-engine";
import { schedule } from "d-engine/coordination";

const engine = await EmbeddedEngine.start(process.argv[2] ?? "./data/cron-once");
try {
  await engine.waitReady({ timeoutMs: 5_000 });
  let runs = 0;
  const threeRuns = new AbortController();
  for (const name of ["anna", "bert", "cleo"]) {
    // Every second. Use "0 3 * * *" for 3 a.m. every day.
    schedule(engine.client(), "cleanup", "* * * * * *", ({ at, token }) => {
      runs += 1;
      console.log(`${name} cleans up for ${at.toISOString()}, token ${token}`);
      if (runs === 3) threeRuns.abort();
    });
  }
  await once(threeRuns.signal, "abort");
  console.log(`${runs} times, ${runs} runs`);
} finally {
  await engine.close();
}
