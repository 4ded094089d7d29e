// @group processes
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { checkHealth } from "../../src/host/console.ts";
import { EmbeddedEngine, SharedEngine } from "../../src/index.ts";
import { queue } from "../../src/jobs/index.ts";
import { freePort } from "../../tools/harness/index.ts";
import { command, keptLines, restoredKeys } from "./backup-tools.ts";

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "backup-succession-"));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

const at = (name: string) => join(folder, name);

/** Starts an engine, and backs up these new keys. */
async function started(name: string, ...keys: string[]): Promise<SharedEngine> {
  const settings = { backupTo: at("backups"), restoreIfEmpty: true, logger: keptLines().logger };
  const engine = await SharedEngine.start(at(name), settings);
  for (const key of keys) await engine.client().put(key, "");
  await engine.admin.backUp();
  return engine;
}

async function restored(name: string, ...flags: string[]): Promise<string> {
  return Object.keys(await restoredKeys({}, at("backups"), at(name), ...flags)).join();
}

it("a deploy that overlaps an idle worker is no fork", async () => {
  await using old = await started("old", "a");
  await using next = await started("next", "b");
  const mails = queue(old.client(), "mails");
  const worker = mails.work(async () => undefined);
  await expect.poll(async () => (await old.admin.backUp()).revision).toBeGreaterThan(1);
  await worker.close();
  await old.close();
  await next.admin.backUp();
  expect((await checkHealth(next)).problems).toEqual([]);
  expect(await restored("third")).toBe("a,b");
});

it("the statistics that a closing worker stores are no fork", async () => {
  await using old = await started("old");
  const mails = queue(old.client(), "mails");
  const worker = mails.work(async () => undefined);
  await mails.add({});
  await expect.poll(async () => (await mails.counts()).completed).toBe(1);
  await old.admin.backUp();
  await using next = await started("next", "order");
  await worker.close();
  expect((await mails.history()).filter(({ completed }) => completed > 0)).toHaveLength(1);
  await old.close();
  await next.admin.backUp();
  expect(await restored("third")).toContain("order");
});

it("a restored cluster competes only once it has been written to", async () => {
  await using live = await started("live", "a");
  const listen = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const initialCluster = { 1: listen[0]!, 2: listen[1]! };
  const members = [1, 2].map((nodeId) => ({ nodeId, dataDir: at(`${nodeId}`), initialCluster }));
  for (const { nodeId, dataDir } of members) {
    const flags = ["--node-id", `${nodeId}`, "--initial-cluster", `1=${listen[0]},2=${listen[1]}`];
    const restore = ["snapshot", "restore", at("backups"), "--data-dir", dataDir, ...flags];
    const { code, err } = await command({}, ...restore);
    expect(code, err).toBe(0);
  }
  const start = (index: number) =>
    EmbeddedEngine.start({
      ...members[index]!,
      listen: listen[index],
      clusterSecret: "s".repeat(32),
      backupTo: at("backups"),
      logger: keptLines().logger,
    });
  await using drill = await start(0);
  await using _ = await start(1);
  await drill.waitReady({ timeoutMs: 20_000 });
  await drill.admin.backUp();
  await live.client().put("b", "");
  await live.admin.backUp();
  expect(await restored("x")).toBe("a,b");
  await drill.client().put("c", "");
  await drill.admin.backUp();
  await expect(started("y")).rejects.toThrow("more than one store");
});

it("both sides of a fork report it, and one command settles it", async () => {
  await using old = await started("old", "a");
  await using next = await started("next", "b");
  await old.client().put("c", "");
  for (const engine of [old, next]) {
    await engine.admin.backUp();
    expect((await checkHealth(engine)).problems).toMatchObject([
      { severity: "error", area: "backup" },
    ]);
  }
  expect((await command({}, "status", "--data-dir", at("old"))).out).toContain("snapshot choose");
  await expect(started("third")).rejects.toThrow(/snapshot choose \S+backups'?"$/);
  const { out } = await command({}, "snapshot", "list", at("backups"));
  const [first = "", second = ""] = out.match(/(?<=--cluster )\w+/g)!;
  expect((await command({}, "snapshot", "choose", at("backups"))).code).toBe(1);
  await command({}, "snapshot", "choose", at("backups"), "--cluster", first);
  expect([await restored("x"), await restored("y", "--cluster", second)]).toEqual(["a,c", "a,b"]);
});

it("an old copy of the directory becomes current, and a fresh copy gets its own line", async () => {
  await (await started("data", "a")).close();
  cpSync(at("data"), at("old"), { recursive: true });
  await (await started("data", "b", "c")).close();
  // With `restoreIfEmpty`, a directory that is only behind would be restored.
  const writeToOld = async (key: string) => {
    await using old = await SharedEngine.start(at("old"), {
      backupTo: at("backups"),
      logger: keptLines().logger,
    });
    await old.client().put(key, "");
  };
  await writeToOld("d");
  expect(await restored("x")).toBe("a,d");
  const { out } = await command({}, "snapshot", "list", at("backups"));
  expect(await restored("y", "--cluster", /(\w+) has been replaced/.exec(out)![1]!)).toBe("a,b,c");

  cpSync(at("old"), at("staging"), { recursive: true });
  await (await started("staging", "e")).close();
  await writeToOld("f");
  await expect(started("z")).rejects.toThrow("more than one store");
});
