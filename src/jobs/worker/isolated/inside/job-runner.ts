/* The entry point of a thread or child process that runs a handler file. */
import { isMainThread } from "node:worker_threads";
import { RunnerService } from "./runner-service.ts";
import { processLink, threadLink } from "./worker-link.ts";

// The all-in-one package compiles all other modules itself, and `import()` does not work in those.
const service = new RunnerService(
  isMainThread ? processLink() : threadLink(),
  (url) => import(url),
);

// A thread's uncaught exception reaches the worker anyway.
if (isMainThread) process.on("uncaughtExceptionMonitor", (error) => service.onUncaught(error));
// A handler file may import the module that starts the workers, so `runInBackground` checks this.
Reflect.set(globalThis, Symbol.for("d-engine.job-runner"), true);
