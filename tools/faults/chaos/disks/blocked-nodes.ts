import { execFileSync } from "node:child_process";
import { closeSync, constants, openSync, readSync, writeSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { NodeProcess } from "../node-process.js";
import { DiskBed, rootOfCheckout, until } from "./disk-bed.js";
import { GrpcHealth } from "./grpc-health.js";
import { type DiskScenario, demand } from "./scenario.js";

const service = "grpc.health.v1.Health";

/** The disk takes a write and does not answer; then it does. */
async function hangingDisk(): Promise<string> {
  await using bed = await DiskBed.start({ nodes: 1 });
  await using client = await bed.connect();
  using grpc = new GrpcHealth(bed.address(1));
  await until("a good health", async () => (await grpc.check("")) === "SERVING");
  const tampering = await bed.tamper(1, "pwrite64", "delay_enter=120000000");
  const write = client.put("k", "1", { timeoutMs: 60_000 });
  const isBad = async () => {
    const health = await bed.health(1, "/health/live");
    return health !== "no answer" && health.status === 503;
  };
  const badMs = await until("a bad health", isBad);
  const told = [await grpc.check(""), await grpc.check(service)].join();
  demand(told === "NOT_SERVING,NOT_SERVING", () => `gRPC says ${told}`);
  const read = await client.getString("k", { consistency: "eventual" });
  demand(read === undefined, () => `an eventual read answers ${read}`);
  await until("word of it", () => grpc.watched.length > 1);
  await tampering[Symbol.asyncDispose]();
  await write;
  const goodMs = await until("a good health", async () => {
    const health = await bed.health(1);
    return health !== "no answer" && health.ready;
  });
  await until("word of its end", () => grpc.watched.length > 2);
  const watched = grpc.watched.join();
  demand(watched === "SERVING,NOT_SERVING,SERVING", () => `the watch was told ${watched}`);
  return `bad after ${Math.round(badMs)} ms, good ${Math.round(goodMs)} ms after the disk`;
}

/** The whole process gets no turn for some seconds. */
async function hangingLoop(): Promise<string> {
  await using bed = await DiskBed.start({ nodes: 1 });
  const process = bed.cluster.process(1);
  demand((await bed.health(1)) !== "no answer", () => "it does not answer before");
  process?.signal("SIGSTOP");
  const answer = await bed.health(1);
  await pause(9_000);
  process?.signal("SIGCONT");
  demand(answer === "no answer", () => "a stopped process answers");
  let reason = "";
  await until("an answer that tells of it", async () => {
    const health = await bed.health(1);
    reason = health === "no answer" ? "" : health.reasons.join();
    return reason.includes("event loop was blocked");
  });
  const blocked = await bed.metric(1, "d_engine_event_loop_blocked_seconds_total");
  demand(blocked > 8, () => `the metric says ${blocked} s`);
  const goodMs = await until("a good health", async () => {
    const health = await bed.health(1);
    return health !== "no answer" && health.ready;
  });
  return `no answer, then "${reason}", good after ${Math.round(goodMs)} ms more`;
}

/** The pipe of the log is full, and nobody reads it, from the first line on. */
async function unreadLog(): Promise<string> {
  await using bed = await DiskBed.start({ nodes: 1 });
  await bed.cluster.closeGracefully(1);
  const fifo = join(bed.folder, "log");
  execFileSync("mkfifo", [fifo]);
  const pipe = openSync(fifo, constants.O_RDWR | constants.O_NONBLOCK);
  const filler = fill(pipe);
  const node = new NodeProcess({
    root: rootOfCheckout(),
    prefix: ["sh", "-c", 'exec "$@" 2> "$0"', fifo],
    args: ["--data-dir", bed.cluster.dataDir(1), "--listen", bed.address(1)],
    logFile: join(bed.folder, "node.log"),
    execArgs: [],
    onLog: () => undefined,
    onEvent: () => undefined,
  });
  try {
    await node.told("ready", 30_000);
    await using client = await bed.connect();
    await client.put("k", "1");
    demand((await client.getString("k")) === "1", () => "a read is wrong");
    let log = "";
    await until("its lines", () => {
      log += read(pipe);
      return log.slice(filler).includes("leader in term");
    });
    fill(pipe);
    node.signal("SIGTERM");
    const { code } = await node.exited;
    demand(code === 0, () => `it ended with ${code}`);
  } finally {
    node.signal("SIGKILL");
    await node.exited;
    closeSync(pipe);
  }
  return "it serves, its lines arrive when they are read, and it ends without a reader";
}

/** Returns how many bytes it took. */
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

/** What is in the pipe now. */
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
  { number: 75, name: "nobody reads the log", needs: [], quick: true, run: unreadLog },
  { number: 75, name: "the disk hangs", needs: ["strace"], quick: true, run: hangingDisk },
  { number: 75, name: "the event loop hangs", needs: [], quick: false, run: hangingLoop },
];
