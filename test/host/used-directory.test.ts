// @group processes
import { readdirSync } from "node:fs";
import { Socket } from "node:net";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { silentLogger } from "../../src/base/ports/logger.ts";
import { schedule } from "../../src/coordination/index.ts";
import type { EmbeddedEngine } from "../../src/host/embedded-engine.ts";
import { StandaloneEngine } from "../../src/host/standalone-engine.ts";
import { queue } from "../../src/jobs/index.ts";
import { replaceUnusedStore } from "../../src/member/server/join/replace-unused-store.ts";
import { rescueDirectory } from "../../src/member/server/repair/rescue-directory.ts";
import { resolveSettings } from "../../src/member/server/settings/options.ts";
import { OwnedDirectory } from "../../src/store/storage/node/owned-directory.ts";
import { engineIn, temporaryDirectory } from "./engine-in.ts";
import { clusterToJoin, freeAddress, usedDirectory } from "./used-directories.ts";

const write = (engine: EmbeddedEngine) => engine.client().put("order", "own");
const order = (engine: EmbeddedEngine) => engine.client().getString("order", { timeoutMs: 20_000 });

async function catchUp(engine: EmbeddedEngine): Promise<void> {
  await expect
    .poll(() => engine.client().getLocal("order"), { timeout: 20_000, interval: 10 })
    .toBeDefined();
}

async function smokeTest(engine: EmbeddedEngine): Promise<void> {
  const client = engine.client();
  queue(client, "mails").work(() => undefined);
  schedule(client, "report", "0 0 29 2 *", () => undefined);
  await expect
    .poll(async () => (await client.scanPrefix("")).entries, { timeout: 20_000 })
    .toHaveLength(2);
}

describe("a directory that was opened alone", () => {
  it.each([
    { name: "nothing", use: undefined, kept: 0 },
    { name: "idle workers and schedules", use: smokeTest, kept: 1 },
  ])("joins if it has run $name", async ({ use, kept }) => {
    const { joining } = await clusterToJoin();
    const directory = await usedDirectory(use);
    expect(await order(await engineIn(directory, joining))).toBe("paid");
    expect(readdirSync(directory).filter((name) => name.startsWith("damaged-"))).toHaveLength(kept);
  });

  it.each([
    { name: "a key", use: write },
    { name: "a job", use: (engine: EmbeddedEngine) => queue(engine.client(), "live").add(1) },
    { name: "a role", use: (engine: EmbeddedEngine) => engine.auth.addRole("team") },
  ])("refuses to join if it has $name", async ({ use }) => {
    const { first, joining } = await clusterToJoin();
    const [directory, backupTo] = [await usedDirectory(use), temporaryDirectory()];
    for (const nodeId of [1, 2]) {
      await expect(engineIn(directory, { ...joining, nodeId, backupTo })).rejects.toThrow(
        "holds data of its own",
      );
    }
    expect((await first.admin.members()).members).toHaveLength(1);
    expect(readdirSync(backupTo)).toEqual([]);
  });

  it("keeps a write that came after the store was found empty", async () => {
    const path = temporaryDirectory();
    const engine = await engineIn(path);
    await write(engine);
    await engine.close();
    const stored = {
      path,
      identity: engine.identity,
      members: [],
      hasChanged: false,
      isUsed: false,
    };
    const settings = resolveSettings({
      initialCluster: { 1: await freeAddress(), 2: await freeAddress() },
    });
    await expect(
      replaceUnusedStore(new OwnedDirectory(path), stored, settings, {}),
    ).rejects.toThrow("set listen instead of initialCluster");
    expect(await order(await engineIn(path))).toBe("own");
  });

  it("becomes an initial member if it has no data", async () => {
    const initialCluster = { 1: await freeAddress(), 2: await freeAddress() };
    const { identity } = await engineIn(await usedDirectory(), { nodeId: 2, initialCluster });
    expect(identity).toMatchObject({ nodeId: 2, bootstrap: { members: { length: 2 } } });
  });

  it("runs alone as the first machine, but not as an empty store", async () => {
    const settings = { listen: await freeAddress(), join: await freeAddress(), joinTimeoutMs: 100 };
    const empty = await usedDirectory();
    await expect(engineIn(empty, settings)).rejects.toThrow("did not accept this node");
    await (await engineIn(empty, { ...settings, join: [settings.listen, settings.join] })).close();
    expect(await order(await engineIn(await usedDirectory(write), settings))).toBe("own");
  });

  it("runs alone with its old settings after a rescue", async () => {
    const { first, joining } = await clusterToJoin();
    const directory = await usedDirectory(catchUp, joining);
    await rescueDirectory(directory);
    await expect(engineIn(directory, joining)).rejects.toThrow("holds data of its own");
    await first.close();
    expect(await order(await engineIn(directory, joining))).toBe("paid");
  });

  it("never makes a joining node dial the default address", async () => {
    const directory = await usedDirectory(async (engine) => {
      await write(engine);
      await engine.admin.saveSnapshot();
    });
    const first = await engineIn(directory, { listen: "127.0.0.1:0" });
    const listen = await freeAddress();
    const dialed = new Set<string>();
    const { connect } = Socket.prototype;
    const spy = vi.spyOn(Socket.prototype, "connect").mockImplementation(function (
      this: Socket,
      ...args
    ) {
      const { host, port } = args.flat()[0] as { host?: string; port?: number };
      if (port !== undefined) dialed.add(`${host}:${port}`);
      return port === 9081 ? this.destroy() : connect.apply(this, args);
    });
    onTestFinished(() => spy.mockRestore());
    const second = await engineIn(temporaryDirectory(), { nodeId: 2, listen, join: first.address });
    await second.client().put("order", "paid");
    expect(dialed).toEqual(new Set([first.address, listen]));
  });
});

it("does not offer the default address to a cluster on other machines", async () => {
  // The signal keeps the node from dialing if the check is missing.
  const settings = { nodeId: 2, join: "other.invalid:9081", signal: AbortSignal.abort() };
  await expect(
    StandaloneEngine.start({ ...settings, dataDir: temporaryDirectory() }),
  ).rejects.toThrow("set listen");
});

describe("a member's directory", () => {
  it("refuses settings that would take it out of its cluster", async () => {
    const { joining } = await clusterToJoin();
    const directory = await usedDirectory(catchUp, joining);
    const { join } = (await clusterToJoin()).joining;
    await expect(engineIn(directory)).rejects.toThrow("listen is not set");
    await expect(StandaloneEngine.start(directory)).rejects.toThrow("listen is not set");
    await expect(engineIn(directory, { ...joining, nodeId: 3 })).rejects.toThrow(
      "cannot join as node 3",
    );
    await expect(engineIn(directory, { ...joining, join })).rejects.toThrow(
      "belongs to another cluster",
    );
    const logger = { ...silentLogger, warn: vi.fn() };
    expect(await order(await engineIn(directory, { ...joining, logger }))).toBe("paid");
    expect(logger.warn).not.toHaveBeenCalledWith(expect.stringContaining("join"));
  });

  it("starts although a member that lost its disk runs a new store", async () => {
    const { first, joining } = await clusterToJoin();
    const directory = await usedDirectory(catchUp, joining);
    await first.close();
    await engineIn(temporaryDirectory(), { listen: joining.join });
    expect((await engineIn(directory, joining)).identity.clusterId).toBe(first.identity.clusterId);
  });

  it("is not said to be lost when a new node forgets its id", async () => {
    const { joining } = await clusterToJoin();
    await expect(engineIn(temporaryDirectory(), { ...joining, nodeId: 1 })).rejects.toThrow(
      /give the new node an unused node id$/,
    );
  });
});
