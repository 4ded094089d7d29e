// @group processes
import { closeSync, cpSync, openSync, readdirSync, readFileSync, writeSync } from "node:fs";
import { basename, join } from "node:path";
import { describe, expect, it } from "vitest";
import { keptLines, restoredKeys } from "./backup-tools.ts";
import { engineIn, temporaryDirectory } from "./engine-in.ts";

/** Starts an engine whose log has a damaged write that has not been uploaded. */
async function withDamagedLog() {
  const [dataDir, backupTo] = [temporaryDirectory(), temporaryDirectory()];
  const { lines, logger } = keptLines();
  const engine = await engineIn(dataDir, { backupTo, backupLagMs: 600_000, logger });
  await engine.client().put("first", "");
  await engine.admin.backUp();
  await engine.client().put("order", "paid in full");
  const path = join(dataDir, "log", readdirSync(join(dataDir, "log")).sort()[0]!);
  const file = openSync(path, "r+");
  writeSync(file, "P", readFileSync(path).indexOf("paid in full"));
  closeSync(file);
  const reports = () => lines.filter((line) => line.includes(`${basename(path)} is damaged`));
  const restored = () => restoredKeys({}, backupTo, temporaryDirectory());
  return { engine, dataDir, backupTo, reports, restored };
}

describe("a damaged log entry that the backup finds", () => {
  it.each([0, 1, 20])("loses nothing, with %i later writes", async (later) => {
    const { engine, dataDir, backupTo, reports, restored } = await withDamagedLog();
    for (let at = 0; at < later; at++) await engine.client().put("big", "x".repeat(300_000));
    await engine.admin.backUp();
    expect(reports()).toEqual([expect.stringContaining("read back. No data is lost")]);
    expect((await restored()).order).toBe("paid in full");

    const crashed = temporaryDirectory();
    cpSync(dataDir, crashed, { recursive: true, filter: (path) => basename(path) !== "lock" });
    expect(await (await engineIn(crashed)).client().getString("order")).toBe("paid in full");

    await engine.close();
    const next = await engineIn(dataDir, { backupTo, logger: keptLines().logger });
    await next.client().put("last", "");
    await next.admin.backUp();
    expect(await restored()).toMatchObject({ order: "paid in full", last: "" });
  });

  it("loses nothing if it is found during close()", async () => {
    const { engine, dataDir, restored } = await withDamagedLog();
    await engine.close();
    expect((await restored()).order).toBe("paid in full");
    expect(await (await engineIn(dataDir)).client().getString("order")).toBe("paid in full");
  });

  it("loses nothing while the application keeps writing", async () => {
    const { engine, dataDir, reports, restored } = await withDamagedLog();
    let [count, isDone] = [0, false];
    const write = async () => {
      while (!isDone) await engine.client().put(`key/${count++}`, "");
    };
    const backUp = engine.admin.backUp().finally(() => {
      isDone = true;
    });
    await Promise.all([backUp, ...Array.from({ length: 20 }, write)]);
    await engine.close();
    expect(reports()).toEqual([expect.stringContaining("No data is lost")]);
    expect(Object.keys(await restored())).toHaveLength(count + 2);
    const client = (await engineIn(dataDir)).client();
    expect((await client.range({ prefix: "key/" }, { countOnly: true })).count).toBe(count);
  });
});
