import { execFileSync } from "node:child_process";
import { closeSync, constants, openSync, readSync, writeSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { NodeProcess } from "../../../harness/index.ts";
import { DiskBed, until } from "./disk-bed.ts";
import { GrpcHealth } from "./grpc-health.ts";
import { type DiskScenario, demand } from "./scenario.ts";

const service = "grpc.health.v1.Health";

/** A disk write hangs, then completes. */
async function hangingDisk(): Promise<string> {
  await using bed = await DiskBed.start({ nodes: 1 });
  await using client = await bed.connect();
  using grpc = new GrpcHealth(bed.address(1));
  await until("a healthy status", async () => (await grpc.check("")) === "SERVING");
  const tampering = await bed.tamper(1, "pwrite64", "delay_enter=120000000");
  const write = client.put("k", "1", { timeoutMs: 60_000 });
  const isBad = async () => {
    const health = await bed.health(1, "/health/live");
    return health !== "no answer" && health.status === 503;
  };
  const badMs = await until("an unhealthy status", isBad);
  const statuses = [await grpc.check(""), await grpc.check(service)].join();
  demand(statuses === "NOT_SERVING,NOT_SERVING", () => `gRPC health returned ${statuses}`);
  const read = await client.getString("k", { consistency: "eventual" });
  demand(read === undefined, () => `an eventual read returned ${read}`);
  await until("the health watch to report the stall", () => grpc.watched.length > 1);
  await tampering[Symbol.asyncDispose]();
  await write;
  const goodMs = await until("a healthy status", async () => {
    const health = await bed.health(1);
    return health !== "no answer" && health.ready;
  });
  await until("the health watch to report recovery", () => grpc.watched.length > 2);
  const watched = grpc.watched.join();
  demand(watched === "SERVING,NOT_SERVING,SERVING", () => `the health watch received ${watched}`);
  return `unhealthy after ${Math.round(badMs)} ms, healthy ${Math.round(goodMs)} ms after the disk recovered`;
}

/** The whole process is frozen for several seconds. */
async function hangingLoop(): Promise<string> {
  await using bed = await DiskBed.start({ nodes: 1 });
  const process = bed.cluster.process(1);
  demand((await bed.health(1)) !== "no answer", () => "the node did not respond before the pause");
  process?.signal("SIGSTOP");
  const answer = await bed.health(1);
  await pause(9_000);
  process?.signal("SIGCONT");
  demand(answer === "no answer", () => "a frozen process responded");
  let reason = "";
  await until("a health response that reports the stall", async () => {
    const health = await bed.health(1);
    reason = health === "no answer" ? "" : health.reasons.join();
    return reason.includes("event loop was blocked");
  });
  const blocked = await bed.metric(1, "d_engine_event_loop_blocked_seconds_total");
  demand(blocked > 8, () => `the blocked-time metric is only ${blocked} s`);
  const goodMs = await until("a healthy status", async () => {
    const health = await bed.health(1);
    return health !== "no answer" && health.ready;
  });
  return `no response, then "${reason}", then healthy after ${Math.round(goodMs)} ms`;
}

/** The log pipe is full from the first line, and has no reader. */
async function unreadLog(): Promise<string> {
  await using bed = await DiskBed.start({ nodes: 1 });
  await bed.cluster.closeGracefully(1);
  const fifo = join(bed.folder, "log");
  execFileSync("mkfifo", [fifo]);
  const pipe = openSync(fifo, constants.O_RDWR | constants.O_NONBLOCK);
  const filler = fill(pipe);
  const flags = ["--data-dir", bed.cluster.dataDir(1), "--listen", bed.address(1)];
  const node = NodeProcess.start(flags, { prefix: ["sh", "-c", 'exec "$@" 2> "$0"', fifo] });
  try {
    await node.waitForEvent("ready", 30_000);
    await using client = await bed.connect();
    await client.put("k", "1");
    demand((await client.getString("k")) === "1", () => "a read returned the wrong value");
    let log = "";
    await until("the node's log lines", () => {
      log += read(pipe);
      return log.slice(filler).includes("leader in term");
    });
    fill(pipe);
    node.signal("SIGTERM");
    const { status: code } = await node.exited;
    demand(code === 0, () => `the node exited with ${code}`);
  } finally {
    node.signal("SIGKILL");
    await node.exited;
    closeSync(pipe);
  }
  return "served requests, delivered its log once read, and exited without a reader";
}

/** Fills the pipe and returns the number of bytes written. */
function fill(pipe: number): number {
  const bytes = Buffer.alloc(4_096, ".");
  let written = 0;
  try {
    for (;;) written += writeSync(pipe, bytes);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EAGAIN") throw error;
    return written;
  }
}

/** Reads the pipe's current contents without blocking. */
function read(pipe: number): string {
  const bytes = Buffer.alloc(128 * 1024);
  try {
    return bytes.toString("utf8", 0, readSync(pipe, bytes));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EAGAIN") throw error;
    return "";
  }
}

export const blockedNodes: readonly DiskScenario[] = [
  {
    group: "blocked-nodes",
    name: "the log pipe has no reader",
    needs: [],
    run: unreadLog,
  },
  {
    group: "blocked-nodes",
    name: "the disk hangs",
    needs: ["strace"],
    run: hangingDisk,
  },
  {
    group: "blocked-nodes",
    name: "the event loop hangs",
    needs: [],
    run: hangingLoop,
  },
];
