/** Measures a backup, a join, a restore and a repair of one large store. See benchmarking.md. */
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { EmbeddedEngine } from "d-engine";
import { connect, connectAdmin } from "d-engine/client";
import { freePort } from "../../tools/harness/index.ts";
import { createWorkspace } from "../workspace.ts";
import { Meter } from "./meter.ts";
import { NumberedRecords } from "./numbered-records.ts";

const [gigabytes = 0, valueBytes = 1_000] = process.argv.slice(2).map(Number);
if (!(gigabytes >= 0.1 && Number.isInteger(valueBytes) && valueBytes > 0)) {
  console.error("usage: npm run bench:recovery -- GIGABYTES [VALUE_BYTES], with at least 0.1 GB");
  process.exit(2);
}
const timeoutMs = Math.ceil(60_000 * (2 + gigabytes));
const records = new NumberedRecords(gigabytes * 1e9, valueBytes);
/** One flipped bit may cost the records below one branch page. */
const lostMax = 10_000;

using workspace = createWorkspace(".tmp/bench");
await using meter = new Meter();
const pathOf = (name: string): string => join(workspace.path, name);
const [data, backups, member, restored] = [
  pathOf("data"),
  pathOf("backups"),
  pathOf("member"),
  pathOf("restored"),
];

await step(fill, []);
await step(backUp, []);
await step(addMember, [member, data]);
await step(restore, [backups]);
await step(repair, [restored]);

/** A failure does not end the run, because the other results took long to prepare. */
async function step(run: () => Promise<void>, unneeded: readonly string[]): Promise<void> {
  await run().catch((error: unknown) => {
    console.log(`${run.name} failed:`, error);
    process.exitCode = 1;
  });
  await meter.stopAll();
  for (const folder of unneeded) rmSync(folder, { recursive: true, force: true });
}

async function fill(): Promise<void> {
  await meter.measure(`fill with ${records.count} records`, { data }, async () => {
    await using client = await connect([await start("node", data)]);
    await records.fill(client);
  });
}

async function backUp(): Promise<void> {
  const address = await meter.measure("scheduled backup, verified", { data, backups }, async () => {
    const address = await start("node", data, "--backup-to", backups);
    await whileWriting(address, () => upload(address));
    return address;
  });
  // Like most restores, ours must replay writes after the full backup.
  await using client = await connect([address]);
  await client.put("last", "written");
  await upload(address);
}

async function addMember(): Promise<void> {
  const leader = await start("leader", data);
  const address = await meter.measure("join", { leader: data, member }, () =>
    whileWriting(leader, async () => {
      const address = await start("member", member, "--node-id", "2", "--join", leader);
      // The member removes the snapshot once its own checkpoint is durable.
      const hasFile = (folder: string, name: RegExp) =>
        readdirSync(member).includes(folder) &&
        readdirSync(join(member, folder)).some((one) => name.test(one));
      const signal = AbortSignal.timeout(timeoutMs);
      while (!hasFile("pages", /root/) || hasFile("snapshots", /./))
        await sleep(200, 0, { signal });
      return address;
    }),
  );
  await check(member, 0, { listen: address });
}

async function restore(): Promise<void> {
  await meter.measure("restore and first start", { restored }, async () => {
    await meter.run("restore", ["snapshot", "restore", backups, "--data-dir", restored]);
    await start("node", restored);
  });
  await check(restored, 0);
}

async function repair(): Promise<void> {
  const names = readdirSync(join(restored, "pages")).filter((name) => name.endsWith(".pages"));
  const file = join(restored, "pages", names.sort()[(names.length - 1) >> 1]!);
  const bytes = readFileSync(file);
  bytes[bytes.length >> 1]! ^= 1;
  writeFileSync(file, bytes);
  await meter.measure("repair and first start", { restored }, async () => {
    await meter.run("repair", ["repair", "--data-dir", restored, "--apply", "--accept-data-loss"]);
    await start("node", restored);
  });
  await check(restored, lostMax);
}

/** Starts a node, and resolves to its address when it is ready. */
async function start(name: string, dataDir: string, ...flags: string[]): Promise<string> {
  const address = `127.0.0.1:${await freePort()}`;
  const args = ["start", "--data-dir", dataDir, "--listen", address, ...flags];
  await meter.spawn(name, args).ready(timeoutMs);
  return address;
}

async function upload(address: string): Promise<void> {
  await using admin = connectAdmin([address]);
  await admin.backUp({ timeoutMs });
}

/** Writes twenty times a second during `work`. Rejects if a write fails. */
async function whileWriting<Result>(address: string, work: () => Promise<Result>): Promise<Result> {
  await using client = await connect([address]);
  let [isDone, writes, slowestMs] = [false, 0, 0];
  const write = async (): Promise<void> => {
    for (; !isDone; await sleep(50)) {
      const startedMs = performance.now();
      await client.put(`probe/${writes++}`, "written");
      slowestMs = Math.max(slowestMs, performance.now() - startedMs);
    }
  };
  const working = work().finally(() => {
    isDone = true;
  });
  const [result] = await Promise.all([working, write()]);
  console.error(`    the slowest of ${writes} writes meanwhile took ${Math.round(slowestMs)} ms`);
  return result;
}

/** Opens the directory alone, so that no other member can serve the reads. */
async function check(
  dataDir: string,
  missingMax: number,
  settings: { listen?: string } = {},
): Promise<void> {
  await meter.stopAll();
  await using engine = await EmbeddedEngine.start({ dataDir, ...settings });
  const client = engine.client();
  const last = await client.get("last", { consistency: "eventual" });
  const missing = (await records.check(client)) + (last === undefined ? 1 : 0);
  console.log(`  checked every record: ${missing} missing, none wrong`);
  if (missing > missingMax) throw new Error(`${missing} records are missing`);
}
