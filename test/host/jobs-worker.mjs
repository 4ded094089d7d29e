// A test process that works on the queue "work". Its argument holds the `WorkerSettings` of
// jobs-processes.ts as JSON, and it reports what it does as JSON lines.
import { once } from "node:events";
import { writeSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { connect } from "../../lib/client.cjs";
import { SharedEngine } from "../../lib/index.cjs";
import { queue } from "../../lib/jobs.cjs";

const { store, concurrency, ttlMs, workMs } = JSON.parse(process.argv[2]);

/** Writes synchronously, so that a kill loses no line. */
function say(event, fields = {}) {
  const atMs = Number(process.hrtime.bigint()) / 1e6;
  writeSync(1, `${JSON.stringify({ event, pid: process.pid, atMs, ...fields })}\n`);
}

const engine = Array.isArray(store) ? undefined : await SharedEngine.start(store);
const client = engine?.client() ?? (await connect(store));
const terminated = once(process, "SIGTERM");

async function append(tx, key, text) {
  tx.put(key, `${(await tx.getString(key)) ?? ""}${text} `);
}

async function handle(job) {
  const run = { id: job.id, group: job.group, token: job.token };
  say("started", run);
  job.signal.addEventListener("abort", () => say("aborted", run));
  if (job.signal.aborted) say("aborted", run);
  if (job.data.isFatal) process.kill(process.pid, "SIGKILL");
  if (workMs === "until SIGTERM") await terminated;
  await delay(workMs === "until SIGTERM" ? 100 : workMs);
  // Ignores its signal on purpose: the queue must refuse the completion of a former owner.
  job.onComplete((tx) => append(tx, `done/${job.group ?? job.id}`, job.id));
  say("returned", run);
}

queue(client, "work").work(handle, {
  concurrency,
  ttlMs,
  onError: (error, job) => say("error", { id: job?.id, code: error.code ?? String(error) }),
});
say("ready");

await terminated;
await (engine ?? client).close();
