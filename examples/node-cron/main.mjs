/**
 * Three processes share a node-cron schedule. Each run happens in only one of them, even after the
 * process that hosts the engine is killed.
 *
 *     node examples/node-cron/main.mjs [DIRECTORY]
 */
import cluster from "node:cluster";
import { SharedEngine } from "d-engine";
import { runCoordinator } from "d-engine/adapters/node-cron";
import cron from "node-cron";

if (cluster.isPrimary) {
  let runs = 0;
  const times = new Set();
  cluster.on("message", ({ id }, { time, host }) => {
    if (runs === 5) return;
    console.log(`process ${id} cleans up for ${time}`);
    runs += 1;
    times.add(time);
    if (runs === 2) {
      console.log("kill -9 the process that runs the engine");
      process.kill(host, "SIGKILL");
    }
    if (runs < 5) return;
    console.log(`${times.size} times, ${runs} runs`);
    for (const worker of Object.values(cluster.workers ?? {})) worker?.process.kill("SIGKILL");
  });
  for (let number = 1; number <= 3; number += 1) cluster.fork();
} else {
  const engine = await SharedEngine.start(process.argv[2] ?? "./data/node-cron");
  cron.setRunCoordinator(runCoordinator(engine.client())); // coordinates runs across processes
  const cleanUp = (/** @type {{ date: Date }} */ { date }) => {
    process.send?.({ time: date.toISOString(), host: engine.host?.pid });
  };
  cron.schedule("* * * * * *", cleanUp, { name: "cleanup", distributed: true });
}
