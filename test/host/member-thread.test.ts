// @group processes
import { execFile } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, it, onTestFinished, vi } from "vitest";
import { HostElection } from "../../src/host/shared/host-election.ts";
import type { SharedConfig } from "../../src/host/shared/shared-engine.ts";
import { EmbeddedEngine, ThreadedEngine } from "../../src/index.ts";
import { ROOT } from "../../tools/harness/index.ts";
import { temporaryDirectory } from "./engine-in.ts";
import { freeAddress } from "./used-directories.ts";

async function host(settings: Partial<SharedConfig>) {
  const election = await HostElection.open({ dataDir: temporaryDirectory(), ...settings });
  onTestFinished(() => election.close());
  return election;
}

it("gives an engine its own thread if it listens, unless the program says otherwise", async () => {
  expect((await host({ listen: await freeAddress() })).engine).toBeInstanceOf(ThreadedEngine);
  const shared = await host({ listen: await freeAddress(), inThread: false });
  expect(shared.engine).toBeInstanceOf(EmbeddedEngine);
  expect((await host({})).engine).toBeInstanceOf(EmbeddedEngine);
});

it("still tells the program of progress and events from that thread", async () => {
  const [onProgress, onRole] = [vi.fn(), vi.fn()];
  subscribe("d-engine:role-change", onRole);
  onTestFinished(() => void unsubscribe("d-engine:role-change", onRole));
  const settings = { dataDir: temporaryDirectory(), listen: await freeAddress() };
  const first = await host(settings);
  await first.client().put("a", "1");
  await first.close();
  expect(onRole.mock.calls.map(([{ role }]) => role)).toContain("leader");
  await host({ ...settings, onProgress });
  expect(onProgress).toHaveBeenCalled();
});

it("backs up the last writes of a program that ends without closing its engine", async () => {
  const folder = temporaryDirectory();
  const settings = { listen: await freeAddress(), backupTo: join(folder, "backups") };
  const program = `const { SharedEngine } = require(${JSON.stringify(join(ROOT, "lib/index.cjs"))});
    SharedEngine.start("./data", ${JSON.stringify(settings)}).then(async (engine) => {
      await engine.client().put("a", "first");
      await engine.admin.backUp();
      await engine.client().put("a", "last");
    });`;
  await promisify(execFile)(process.execPath, ["--eval", program], { cwd: folder });
  const restored = await host({ backupTo: settings.backupTo, restoreIfEmpty: true });
  expect(await restored.client().getString("a")).toBe("last");
});
