// A test process that shares a directory. It runs the tasks in its arguments in order and reports
// on each as JSON lines.
import cluster from "node:cluster";
import { randomUUID } from "node:crypto";
import fs from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { runAsLeader } from "../../lib/coordination.cjs";
import { isEngineError, SharedEngine } from "../../lib/index.cjs";

const [directory, ...tasks] = process.argv.slice(2);
const say = (line) => process.stdout.write(`${JSON.stringify({ pid: process.pid, ...line })}\n`);

/** Increments a counter until SIGTERM and prints a line for each acknowledged increment. */
async function count(client) {
  let isOver = false;
  process.once("SIGTERM", () => {
    isOver = true;
  });
  while (!isOver) {
    try {
      const now = await client.getString("count", { consistency: "linearizable" });
      const isDone = await client.compareAndSwap("count", now, String(Number(now ?? 0) + 1));
      if (isDone) say({ added: 1 });
    } catch (error) {
      // Calls time out while the host is suspended, possibly in the middle of a write.
      if (!isEngineError(error)) throw error;
      if (error.outcome === "unknown") say({ unknown: 1 });
    }
    await pause(5);
  }
}

/** Writes new keys until it is killed, and prints each one that was acknowledged. */
async function write(client) {
  const prefix = `written/${randomUUID()}`;
  for (let count = 0; ; count++) {
    await client.put(`${prefix}/${count}`, "x".repeat(500), { timeoutMs: 60_000 });
    say({ wrote: `${prefix}/${count}` });
    await pause(1);
  }
}

/** Like `write`, in transactions of 160 KB from four callers. Each value repeats its key. */
async function writeLarge(client) {
  const caller = async () => {
    for (;;) {
      const prefix = `written/${randomUUID()}`;
      const steps = Array.from({ length: 20 }, (_, at) => {
        const key = `${prefix}/${at}`;
        return { kind: "put", key, value: Buffer.alloc(8_000, key) };
      });
      await client
        .txn()
        .then(...steps)
        .commit({ timeoutMs: 60_000 });
      say({ wrote: `${prefix}/19` });
    }
  };
  await Promise.all(Array.from({ length: 4 }, caller));
}

let brake;

/** Blocks each iteration of the event loop for a while, as loading a large store would. */
function slowDown(isOn) {
  clearInterval(brake);
  const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 250);
  if (isOn) brake = setInterval(block, 1).unref();
}

/** Makes the creation of page files hang, so that the next host has to replay the whole log. */
function blockCheckpoints() {
  const isPages = (path) => String(path).endsWith(".pages");
  // The engine opens a file itself until its thread runs.
  const { openSync } = fs;
  fs.openSync = (path, ...rest) =>
    isPages(path) ? new Promise(() => undefined) : openSync(path, ...rest);
  const { postMessage } = MessagePort.prototype;
  MessagePort.prototype.postMessage = function (request, ...rest) {
    if (!isPages(request?.args?.[0])) postMessage.call(this, request, ...rest);
  };
}

async function run() {
  if (tasks.includes("noCheckpoints")) blockCheckpoints();
  const settings = JSON.parse(process.env.SHARED_SETTINGS ?? "{}");
  const onProgress = ({ phase, done, total }) => {
    if (phase === "replay" && tasks.includes("dieInReplay")) process.kill(process.pid, "SIGKILL");
    if (tasks.includes("slowReplay")) slowDown(phase !== "replay" || done < total);
  };
  const config = { electionTimeoutMs: 500, onProgress, ...settings };
  const engine = await SharedEngine.start(directory, config);
  say({ started: engine.host?.isSelf ? "host" : "guest" });
  const client = engine.client();
  for (const task of tasks) {
    if (task === "count") await count(client);
    if (task === "write") await write(client);
    if (task === "writeLarge") await writeLarge(client);
    if (task === "read") say({ read: (await client.getString("key")) ?? null });
    if (task === "lead") {
      void runAsLeader(
        client,
        "work",
        async () => {
          say({ leads: true });
          await new Promise(() => setInterval(() => undefined, 1_000));
        },
        { ttlMs: 60_000 },
      );
      await new Promise(() => undefined);
    }
    if (task === "stay") await new Promise(() => setInterval(() => undefined, 1_000));
    if (task === "end") return; // without closing the engine
  }
  await engine.close();
  say({ closed: true });
  cluster.worker?.disconnect(); // the IPC channel would keep the worker alive
}

if (tasks[0] === "cluster" && cluster.isPrimary) {
  const workers = [1, 2].map(() => cluster.fork());
  process.once("SIGTERM", () => {
    for (const worker of workers) worker.process.kill("SIGTERM");
  });
} else {
  await run();
}
