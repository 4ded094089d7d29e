// @group processes
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { silentLogger } from "../../src/base/ports/logger.ts";
import { runCli } from "../../src/cli/run-cli.ts";
import { checkHealth } from "../../src/host/check-health.ts";
import { type ElectionDeps, nodeElectionDeps } from "../../src/host/shared/election-deps.ts";
import { HostElection } from "../../src/host/shared/host-election.ts";
import { HostStatus } from "../../src/host/shared/host-status.ts";
import { type SharedConfig, SharedEngine } from "../../src/host/shared/shared-engine.ts";
import { capture } from "./captured-io.ts";
import { engineIn, temporaryDirectory } from "./engine-in.ts";
import { clusterToJoin, freeAddress } from "./used-directories.ts";

const patience = { timeout: 20_000, interval: 10 };

/** Takes part like a process of its own, which a second `SharedEngine.start` would not. */
async function share(dataDir: string, settings: Partial<SharedConfig> = {}, deps?: ElectionDeps) {
  const election = await HostElection.open(
    { ...settings, dataDir, requestTimeoutMs: 20_000 },
    deps,
  );
  onTestFinished(() => election.close());
  await HostStatus.open(election, 20_000);
  return election;
}

describe("a host that does not listen", () => {
  it.each([false, true])(
    "hands over to one that does, and keeps writing (inThread: %s)",
    async (inThread) => {
      const [directory, listen] = [temporaryDirectory(), await freeAddress()];
      const client = (await share(directory, { inThread })).client();
      let [isOver, written] = [false, 0];
      const writing = (async () => {
        for (; !isOver; written++) await client.put("key", "1");
      })();
      const app = await share(directory, { listen });
      isOver = true;
      await writing;
      expect(app.engine?.address).toBe(listen);
      expect((await client.scanPrefix("")).revision).toBe(written);
    },
  );

  it.each([1, 3])("hands over to one that is slow to lock, beside %i others", async (count) => {
    const [directory, listen] = [temporaryDirectory(), await freeAddress()];
    const { clock: real, startEngine } = nodeElectionDeps;
    let skippedMs = 0;
    const clock = { ...real, nowMs: () => real.nowMs() + skippedMs };
    const others: HostElection[] = [];
    while (others.length < count)
      others.push(await share(directory, {}, { ...nodeElectionDeps, clock }));
    // Once the directory is free, the others see five seconds pass before the new one locks it.
    const startSlowly: ElectionDeps["startEngine"] = async (...args) => {
      const untilMs = skippedMs + 5_000;
      await vi.waitUntil(() => {
        skippedMs += 20;
        return others.some(({ engine }) => engine) || skippedMs >= untilMs;
      }, patience);
      return await startEngine(...args);
    };
    const deps = { ...nodeElectionDeps, startEngine: startSlowly };
    const app = await share(directory, { listen, inThread: false }, deps);
    expect(app.engine?.address).toBe(listen);
  });

  it("keeps serving if the new process cannot listen or join", async () => {
    const { joining } = await clusterToJoin();
    const directory = temporaryDirectory();
    const client = (await share(directory)).client();
    await client.put("order", "own");
    await expect(share(directory, joining)).rejects.toThrow("as a store of its own");
    await expect(share(directory, { listen: joining.join })).rejects.toMatchObject({
      code: "INVALID_ADDRESS",
    });
    expect(await client.getString("order")).toBe("own");
  });

  it("is named in a warning if it cannot hand over", async () => {
    const directory = temporaryDirectory();
    await engineIn(directory);
    const logger = { ...silentLogger, warn: vi.fn() };
    await share(directory, { listen: await freeAddress(), logger });
    expect(logger.warn).toHaveBeenCalledWith(
      expect.stringContaining(`until process ${process.pid} stops`),
    );
  });

  it.each(["listen", "backupTo"])(
    "waits 2 seconds for a stuck process with %s, and 20 the next time",
    async (name) => {
      const directory = temporaryDirectory();
      const settings = { [name]: name === "listen" ? await freeAddress() : temporaryDirectory() };
      const host = await share(directory, settings);
      const deps = { ...nodeElectionDeps };
      const stuck = await HostElection.open({ dataDir: directory, ...settings }, deps);
      onTestFinished(() => stuck.close());
      deps.startEngine = (_, signal) =>
        new Promise((_, reject) => signal.addEventListener("abort", reject));
      // Time passes only when it is read, so the machine's speed does not matter.
      let elapsedMs = 0;
      const clock = { ...nodeElectionDeps.clock, nowMs: () => (elapsedMs += 400) };
      const waitedMs: number[] = [];
      const startEngine: ElectionDeps["startEngine"] = (...args) => {
        waitedMs.push(elapsedMs);
        return nodeElectionDeps.startEngine(...args);
      };
      await host.close();
      const other = await HostElection.open(
        { dataDir: directory },
        { ...deps, clock, startEngine },
      );
      onTestFinished(() => other.close());
      expect(waitedMs[0]).toBeGreaterThanOrEqual(2_000);
      expect(waitedMs[0]).toBeLessThan(4_000);

      const sinceMs = elapsedMs;
      await other.engine!.close();
      await expect.poll(() => waitedMs, patience).toHaveLength(2);
      expect(waitedMs[1]! - sinceMs).toBeGreaterThanOrEqual(20_000);
      expect(waitedMs[1]! - sinceMs).toBeLessThan(24_000);
      await other.client().put("key", "value");
    },
  );
});

describe("a host that takes no backups", () => {
  const backups = () => ({ backupTo: temporaryDirectory(), logger: silentLogger });

  it.each([false, true])("hands over to one that does (inThread: %s)", async (inThread) => {
    const directory = temporaryDirectory();
    const worker = await share(directory, { inThread });
    const web = await share(directory, backups());
    await worker.client().put("order", "paid");
    expect((await web.engine?.admin.status())?.backups).toBeDefined();
  });

  it("hands over even if it listens, to a process with the same address", async () => {
    const [directory, listen] = [temporaryDirectory(), await freeAddress()];
    await share(directory, { listen });
    const elsewhere = await share(directory, { ...backups(), listen: await freeAddress() });
    const offline = await share(directory, backups());
    expect([elsewhere.engine, offline.engine]).toEqual([undefined, undefined]);
    await elsewhere.close();
    expect((await share(directory, { ...backups(), listen })).engine?.address).toBe(listen);
  });

  it("stays if the other process cannot host, which still starts", async () => {
    const directory = temporaryDirectory();
    const adminListen = await freeAddress();
    await engineIn(temporaryDirectory(), { adminListen });
    await share(directory);
    await using web = await SharedEngine.start(directory, { ...backups(), adminListen });
    await web.client().put("order", "paid", { timeoutMs: 20_000 });
    await expect
      .poll(async () => (await checkHealth(web)).problems[0], patience)
      .toMatchObject({ severity: "error", area: "backup" });
  });
});

describe("a setting that is not in force", () => {
  const quiet = { logger: silentLogger };
  const key = "sixteen characters";

  it.each<[string, object, object, string[]]>([
    ["backups", {}, { backupTo: "a", backupKey: key }, ["error backup asks for backups"]],
    ["the same target", { backupTo: "a" }, { backupTo: "a/" }, []],
    ["another target", { backupTo: "a" }, { backupTo: "b" }, ["error backup sets backupTo"]],
    [
      "a key",
      { backupTo: "a" },
      { backupTo: "a", backupKey: key },
      ["error backup sets backupKey"],
    ],
    ["an admin port", {}, { adminListen: "127.0.0.1:0" }, ["warning node sets adminListen"]],
    ["a limit", { keysMax: 2_000 }, { keysMax: 1_000 }, ["warning node sets keysMax"]],
    ["nothing", { backupTo: "a", keysMax: 2_000 }, {}, []],
    ["defaults", {}, { etcd: false, autoPromote: true, backupTo: "" }, []],
    ["its own timeouts", {}, { closeTimeoutMs: 1_234, requestTimeoutMs: 12_345 }, []],
  ])("is reported to the host while a guest asks for %s", async (_, ofHost, ofGuest, expected) => {
    const [directory, targets] = [temporaryDirectory(), temporaryDirectory()];
    const settingsOf = ({ backupTo, ...rest }: { backupTo?: string }) => {
      return { ...quiet, ...rest, backupTo: backupTo ? join(targets, backupTo) : "" };
    };
    const host = await engineIn(directory, settingsOf(ofHost));
    const guest = await SharedEngine.start(directory, settingsOf(ofGuest));
    onTestFinished(() => guest.close());
    const found = (await checkHealth(host)).problems.map(({ severity, area, message }) => {
      return `${severity} ${area} ${/asks for backups|sets \w+/.exec(message)}`;
    });
    expect(found).toEqual(expected);
    await guest.close();
    expect((await checkHealth(host)).problems).toEqual([]);
  });

  it("is reported by status if its process must not host", async () => {
    const directory = temporaryDirectory();
    await share(directory);
    const settings = { ...quiet, backupTo: temporaryDirectory(), mayHost: false };
    await using _web = await SharedEngine.start(directory, settings);
    const { io, result } = capture();
    await runCli(["status", "--data-dir", directory], io);
    expect(result().out).toMatch(/problem +backup: Process \d+ .* asks for backups, but none/);
  });

  it("is reported for backups even if their process has not noticed the host", async () => {
    const directory = temporaryDirectory();
    const host = await engineIn(directory);
    const blocked = await HostElection.open({ dataDir: directory, backupTo: temporaryDirectory() });
    onTestFinished(() => blocked.close());
    expect((await checkHealth(host)).problems).toMatchObject([{ area: "backup" }]);
  });

  it("is reported if a second start in the process has it, until that engine closes", async () => {
    const directory = temporaryDirectory();
    await using first = await SharedEngine.start(directory);
    const second = await SharedEngine.start(directory, {
      ...quiet,
      backupTo: temporaryDirectory(),
    });
    expect((await checkHealth(first)).problems).toMatchObject([{ area: "backup" }]);
    await second.close();
    expect((await checkHealth(first)).problems).toEqual([]);
  });

  it("is no longer reported once its process is the host", async () => {
    const directory = temporaryDirectory();
    const host = await engineIn(directory);
    await using guest = await SharedEngine.start(directory, { keysMax: 1_000 });
    await host.close();
    await expect.poll(async () => (await checkHealth(guest)).problems, patience).toEqual([]);
  });
});

describe("a script on a member's directory", () => {
  it.each([true, false])(
    "waits for the next process with the settings (knows the voters: %s)",
    async (knows) => {
      const { joining } = await clusterToJoin();
      const dataDir = temporaryDirectory();
      const app = await share(dataDir, joining);
      const startEngine = vi.fn(nodeElectionDeps.startEngine);
      const script = await HostElection.open({ dataDir }, { ...nodeElectionDeps, startEngine });
      onTestFinished(() => script.close());
      if (knows) await HostStatus.open(script, 20_000);
      startEngine.mockClear();

      await app.close();
      const failure = { message: expect.stringContaining("listen is not set") };
      await expect
        .poll(() => script.hostState, patience)
        .toMatchObject({ kind: "absent", failure });
      expect(startEngine).toHaveBeenCalledTimes(knows ? 0 : 1);

      expect((await share(dataDir, joining)).engine?.address).toBe(joining.listen);
      expect(await script.client().getString("order", { timeoutMs: 20_000 })).toBe("paid");
    },
  );
});
