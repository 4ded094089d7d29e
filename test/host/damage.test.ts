// @group processes
import { describe, expect, it, vi } from "vitest";
import { EngineError } from "../../src/base/errors.ts";
import { runCli } from "../../src/cli/run-cli.ts";
import { checkHealth } from "../../src/host/check-health.ts";
import { nodeElectionDeps } from "../../src/host/shared/election-deps.ts";
import { HostElection } from "../../src/host/shared/host-election.ts";
import { type Engine, SharedEngine } from "../../src/index.ts";
import { capture } from "./captured-io.ts";
import { damagedStore } from "./damaged-store.ts";
import { engineIn, temporaryDirectory } from "./engine-in.ts";

const corruption = { code: "DATA_CORRUPTION", outcome: "rejected" };
const damageOf = async (engine: Engine) => (await engine.admin.status()).damage;

async function run(...args: string[]): Promise<string> {
  const { io, result } = capture();
  await runCli(args, io);
  return Object.values(result()).join("");
}

describe("A lone node with a damaged page", () => {
  it("serves the other keys, and reports the damage until the printed command has repaired it", async () => {
    const { dataDir, warnings } = await damagedStore();
    const host = await engineIn(dataDir);
    await using guest = await SharedEngine.start(dataDir);
    for (const client of [host.client(), guest.client()]) {
      await expect(client.get("users/150")).rejects.toMatchObject(corruption);
      await expect(client.put("users/150", "x")).rejects.toMatchObject(corruption);
      await expect(client.deleteRange({ prefix: "users/" })).rejects.toMatchObject(corruption);
      await client.put("users/100", "new");
      expect(await client.getString("users/199")).toContain("user 199;");
    }
    const report = (await damageOf(guest))!;
    expect(warnings()).toEqual([`d-engine: ${report}`]);
    expect((await checkHealth(guest)).problems).toMatchObject([
      { severity: "error", area: "store" },
    ]);
    expect(await run("status", "--data-dir", dataDir)).toContain(report);
    await host.close();
    await guest.client().put("after", "takeover");
    expect([await damageOf(guest), warnings().length]).toEqual([report, 2]);
    await guest.close();
    expect(await run("status", "--data-dir", dataDir)).toContain(report);
    const command = /`npx d-engine (repair) (--data-dir) '?(.*?)'?`/.exec(report)!.slice(1);
    expect(await run(...command)).toContain("--apply");
    await run(...command, "--apply", "--accept-data-loss");
    expect(await run("status", "--data-dir", dataDir)).not.toContain("needs a repair");
    const repaired = await engineIn(dataDir);
    expect([await damageOf(repaired), await repaired.client().getString("after")]).toEqual([
      undefined,
      "takeover",
    ]);
  });

  it("keeps a log from which a repair can rebuild the page", async () => {
    const { dataDir } = await damagedStore({ logTailBytes: 2 ** 26 });
    const engine = await engineIn(dataDir, { logTailBytes: 2 ** 22 });
    await expect(engine.client().get("users/150")).rejects.toMatchObject(corruption);
    for (let at = 0; at < 12; at++) await engine.client().put("big", new Uint8Array(2 ** 20));
    await expect(engine.admin.compact()).rejects.toMatchObject(corruption);
    await engine.close();
    await run("repair", "--data-dir", dataDir, "--apply");
    expect(await (await engineIn(dataDir)).client().getString("users/150")).toContain("user 150;");
  });

  it("stops every process permanently if a write finds it first", async () => {
    const { dataDir, warnings } = await damagedStore();
    const startEngine = vi.fn(nodeElectionDeps.startEngine);
    const host = await HostElection.open({ dataDir }, { ...nodeElectionDeps, startEngine });
    await using guest = await SharedEngine.start(dataDir, { mayHost: false });
    await guest.client().put("a", "1");
    await expect(host.client().put("users/150", "x", { timeoutMs: 500 })).rejects.toMatchObject({
      outcome: "unknown",
    });
    expect(await Promise.all([host.closed, guest.closed])).toMatchObject([corruption, corruption]);
    await host.close();
    expect(startEngine).toHaveBeenCalledOnce();
    expect(warnings().at(-1)).toContain("The engine has stopped");
  });

  it("is not reopened forever if the disk keeps failing to read it", async () => {
    const failure = new EngineError("STORAGE_IO_ERROR", "reading pages/0000000001.pages: EIO");
    const startEngine = vi.fn<typeof nodeElectionDeps.startEngine>(async (...given) => {
      const engine = await nodeElectionDeps.startEngine(...given);
      return Object.defineProperty(engine, "closed", {
        get: () => engine.close().then(() => failure),
      });
    });
    const { clock: real } = nodeElectionDeps;
    const clock: typeof real = Object.create(real, {
      setTimer: { value: (ms: number, fire: () => void) => real.setTimer(ms / 100, fire) },
    });
    const host = await HostElection.open(
      { dataDir: temporaryDirectory() },
      { ...nodeElectionDeps, clock, startEngine },
    );
    expect(await host.closed).toBe(failure);
    await host.close();
    expect(startEngine).toHaveBeenCalledTimes(3);
  });
});
