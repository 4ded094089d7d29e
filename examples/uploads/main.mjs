/**
 * Three processes scan uploads, wait for approvals and send mails. Kill any of them at any time.
 * A file that contains "virus" fails. There is no login: open `/?user=bob` to be Bob.
 *
 *     node examples/uploads/main.mjs [DIRECTORY] [PORT] [DEADLINE_MS]
 */
import cluster from "node:cluster";

cluster.setupPrimary({ exec: `${import.meta.dirname}/worker.mjs` });
for (let workers = 0; workers < 3; workers++) cluster.fork();
cluster.on("exit", (_worker, _code, signal) => signal === "SIGKILL" && cluster.fork());
