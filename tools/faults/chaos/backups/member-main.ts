// Runs an engine under load, and prints a `Report` per line. It reads commands from its input.

import { setTimeout as sleep } from "node:timers/promises";
import { type EngineClient, SharedEngine } from "d-engine";
import { eachLine, machineMs, Prng, retried } from "../../../harness/index.ts";
import type { Report } from "./history.ts";
import type { MemberSetup } from "./member-process.ts";
import { Workload } from "./workload.ts";

const { config, workload: wanted } = JSON.parse(process.argv[2]!) as MemberSetup;
const report = (line: Report) => console.log(JSON.stringify(line));

async function sample(engine: SharedEngine, client: EngineClient): Promise<void> {
  if (!engine.host?.isSelf) return;
  const askedMs = machineMs();
  const { role, term, backups, peers } = await engine.admin.status();
  const receivedMs = machineMs();
  if (role !== "leader") return;
  if (peers.length > 0) {
    // A leader that has been replaced without noticing cannot know of its successor's writes.
    await client.get("token", { consistency: "linearizable" });
    if ((await engine.admin.status()).term !== term) return;
  }
  report({ kind: "sample", term, lagMs: backups?.lagMs, askedMs, receivedMs });
}

async function main(): Promise<void> {
  const engine = await retried("the engine to start", () => SharedEngine.start(config));
  void engine.closed.then((error) => {
    if (error !== undefined) throw error;
  });
  const client = engine.client();
  const workload =
    wanted && new Workload(client, new Prng(wanted.seed), wanted.valueBytesMax, report);
  void workload?.run().then(() => report({ kind: "idle" }));
  eachLine(process.stdin, async (command) => {
    if (command === "hurry") return workload?.hurry();
    if (command === "idle") return workload?.stop();
    await engine.close();
    // The callback runs after earlier warnings have been written.
    process.stderr.write("closed\n", () => process.exit(0));
  });
  // The input ends when the parent dies.
  process.stdin.on("end", () => process.exit(1));
  report({ kind: "started" });
  for (; ; await sleep(50)) await sample(engine, client).catch(() => undefined);
}

await main();
