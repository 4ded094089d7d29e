/**
 * Three processes schedule the same job with an ordinary, single-process scheduler. `onlyOne`
 * ensures that each run happens in only one of them.
 *
 *     node examples/any-scheduler/main.mjs [DIRECTORY]
 */
import cluster from "node:cluster";
import { Cron } from "croner";
import { SharedEngine } from "d-engine";
import { onlyOne } from "d-engine/coordination";

if (cluster.isPrimary) {
  const seconds = new Set();
  let runs = 0;
  cluster.on("message", ({ id }, second) => {
    if (runs === 3) return;
    console.log(`process ${id} writes the report`);
    seconds.add(second);
    runs += 1;
    if (runs < 3) return;
    console.log(`${seconds.size} times, ${runs} runs`);
    for (const worker of Object.values(cluster.workers ?? {})) worker?.process.kill("SIGKILL");
  });
  for (let number = 1; number <= 3; number += 1) cluster.fork();
} else {
  const engine = await SharedEngine.start(process.argv[2] ?? "./data/any-scheduler");
  const report = () => void process.send?.(Math.floor(Date.now() / 2_000));
  new Cron("*/2 * * * * *", onlyOne(engine.client(), "report", report, { withinMs: 1_500 }));
}
