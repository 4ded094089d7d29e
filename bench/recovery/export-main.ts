/** Measures the export and the import of one large store. See benchmarking.md. */
import { rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { connect, connectAdmin } from "d-engine/client";
import { freePort } from "../../tools/harness/index.ts";
import { createWorkspace } from "../workspace.ts";
import { Meter } from "./meter.ts";
import { NumberedRecords } from "./numbered-records.ts";

const [gigabytes = 0, valueBytes = 1_000] = process.argv.slice(2).map(Number);
if (!(gigabytes >= 0.01 && Number.isInteger(valueBytes) && valueBytes > 0)) {
  console.error("usage: npm run bench:export -- GIGABYTES [VALUE_BYTES], with at least 0.01 GB");
  process.exit(2);
}
const timeoutMs = Math.ceil(60_000 * (2 + gigabytes));
const records = new NumberedRecords(gigabytes * 1e9, valueBytes);

using workspace = createWorkspace(".tmp/bench");
await using meter = new Meter();
const pathOf = (name: string): string => join(workspace.path, name);
const [data, backups, file] = [pathOf("data"), pathOf("backups"), pathOf("keys.jsonl")];

const source = await start(data, "--backup-to", backups);
await fill(source);
await measureExport("export from a server", "--endpoints", source);
await measurePrinting(source);
await meter.stopAll();
await measureExport("export from a directory that no engine has open", "--data-dir", data);
rmSync(data, { recursive: true });
await measureExport("export from backups", "--from", backups);
rmSync(backups, { recursive: true });
console.log(`the file has ${records.count} keys in ${(statSync(file).size / 1e6).toFixed(0)} MB`);

const [served, closed] = [pathOf("served"), pathOf("closed")];
const target = await start(served);
await measureImport("import into a server", "--endpoints", target);
await check(target);
rmSync(served, { recursive: true });
await start(closed);
await meter.stopAll();
await measureImport("import into a directory that no engine has open", "--data-dir", closed);
await check(await start(closed));

async function start(dataDir: string, ...flags: string[]): Promise<string> {
  const address = `127.0.0.1:${await freePort()}`;
  const args = ["start", "--data-dir", dataDir, "--listen", address, ...flags];
  await meter.spawn("server, since its start", args).ready(timeoutMs);
  return address;
}

async function fill(address: string): Promise<void> {
  await using client = await connect([address], { timeoutMs });
  await using admin = connectAdmin([address]);
  await records.fill(client);
  await admin.backUp({ full: true, timeoutMs });
  // Like most exports from backups, ours must replay writes after the full backup.
  await client.put("last", "written");
  await admin.backUp({ timeoutMs });
}

async function measureExport(title: string, ...flags: string[]): Promise<void> {
  rmSync(file, { force: true });
  await meter.measure(title, {}, () => meter.run("export", ["export", "--output", file, ...flags]));
}

async function measureImport(title: string, ...flags: string[]): Promise<void> {
  await meter.measure(title, {}, () => meter.run("import", ["import", file, ...flags]));
}

async function measurePrinting(address: string): Promise<void> {
  await meter.measure("get --prefix --json", {}, async () => {
    const args = ["get", "", "--prefix", "--json", "--endpoints", address, "--timeout", "60s"];
    const command = meter.spawn("get", args);
    // The harness would keep all of the output.
    command.child.stdout?.removeAllListeners("data").resume();
    if ((await command.exited).status !== 0) throw new Error(`get failed:\n${command.output}`);
  });
}

/** Reads back every record, and stops the server. */
async function check(address: string): Promise<void> {
  {
    await using client = await connect([address], { timeoutMs });
    const missing = await records.check(client);
    if (missing !== 0) throw new Error(`${missing} records are missing after the import`);
  }
  await meter.stopAll();
}
