import { silentLogger } from "@d-engine/core";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { type ElectionDeps, nodeElectionDeps } from "../src/shared/election-deps.js";
import { HostElection } from "../src/shared/host-election.js";
import { HostStatus } from "../src/shared/host-status.js";
import type { SharedConfig } from "../src/shared/shared-engine.js";
import { engineIn, temporaryDirectory } from "./engine-in.js";
import { clusterToJoin, freeAddress } from "./used-directories.js";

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

  it("takes over from a process that listens but is stuck", async () => {
    const directory = temporaryDirectory();
    const listen = await freeAddress();
    const host = await share(directory, { listen });
    const deps = { ...nodeElectionDeps };
    const stuck = await HostElection.open({ dataDir: directory, listen }, deps);
    onTestFinished(() => stuck.close());
    deps.startEngine = (_, signal) =>
      new Promise((_, reject) => signal.addEventListener("abort", reject));
    const { clock: real } = nodeElectionDeps;
    const clock = { ...real, nowMs: () => 10 * real.nowMs() };
    const startedAtMs: number[] = [];
    const startEngine: ElectionDeps["startEngine"] = (...args) => {
      startedAtMs.push(clock.nowMs());
      return nodeElectionDeps.startEngine(...args);
    };
    await host.close();
    const sinceMs = clock.nowMs();
    await share(directory, {}, { ...deps, clock, startEngine });
    expect(startedAtMs[0]).toBeGreaterThanOrEqual(sinceMs + 2_000);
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
