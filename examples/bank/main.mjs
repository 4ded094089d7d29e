/**
 * A small bank in four processes. Any of them takes transfers over HTTP, one sends the receipts,
 * and one audits the books every second. Kill a worker at any time: no money is lost or created.
 *
 *     node examples/bank/main.mjs [DIRECTORY] [PORT]
 *     curl localhost:8080/transfers -d '{"id": "t1", "from": "ann", "to": "bob", "cents": 250}'
 *     curl localhost:8080/accounts
 */
import cluster from "node:cluster";

cluster.setupPrimary({ exec: `${import.meta.dirname}/worker.mjs` });
for (let workers = 0; workers < 4; workers++) cluster.fork();

cluster.on("exit", (_worker, _code, signal) => {
  if (signal === "SIGKILL") cluster.fork();
});

process.on("SIGTERM", () => {
  for (const worker of Object.values(cluster.workers ?? {})) worker?.process.kill("SIGTERM");
});
