/**
 * Runs one program in three processes, as node:cluster or PM2 would. All open the same directory,
 * and one is elected to write the reports. When it is killed, another takes over.
 *
 *     node examples/several-processes/main.mjs [DIRECTORY]
 */
import cluster from "node:cluster";
import { once } from "node:events";
import { SharedEngine } from "d-engine";
import { runAsLeader } from "d-engine/coordination";

const directory = process.argv[2] ?? "./data/several-processes";

if (cluster.isPrimary) {
  let leaders = 0;
  cluster.on("message", (worker, message) => {
    console.log(`worker ${message} writes the reports`);
    leaders += 1;
    if (leaders === 1)
      worker.process.kill("SIGKILL"); // simulate a crash
    else for (const one of Object.values(cluster.workers ?? {})) one?.process.kill("SIGTERM");
  });
  for (const name of ["1", "2", "3"]) cluster.fork({ WORKER_NAME: name });
} else {
  const engine = await SharedEngine.start(directory); // every process opens the same directory
  process.once("SIGTERM", () => engine.close());
  await runAsLeader(engine.client(), "reports", async ({ signal }) => {
    process.send?.(process.env.WORKER_NAME);
    await once(signal, "abort");
  });
  await engine.close();
  cluster.worker?.disconnect();
}
