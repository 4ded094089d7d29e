// @group processes
import { mkdir, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import type { EmbeddedEngine, EngineConfig } from "../../src/host/embedded-engine.ts";
import { freePort } from "../../tools/harness/index.ts";
import { engineIn, temporaryDirectory } from "./engine-in.ts";

function start({ dataDir, ...config }: EngineConfig): Promise<EmbeddedEngine> {
  return engineIn(dataDir, { electionTimeoutMs: 600, heartbeatIntervalMs: 50, ...config });
}

const voters = (engine: EmbeddedEngine) =>
  engine.localNode.membership.configuration.members
    .filter(({ status }) => status === "active")
    .map(({ id }) => id);

const applied = (engine: EmbeddedEngine) => engine.localNode.status().lastApplied;

async function until(what: () => boolean): Promise<void> {
  await expect.poll(what, { timeout: 15_000, interval: 20 }).toBe(true);
}

describe("joining a cluster", () => {
  it("grows from one node to three voters without a failed write", async () => {
    const base = temporaryDirectory();
    const at: string[] = [];
    for (let id = 1; id <= 3; id += 1) at.push(`127.0.0.1:${await freePort()}`);
    const first = await start({ dataDir: join(base, "1"), listen: at[0], nodeId: 1 });
    await first.waitReady();
    const client = first.client();
    let growing = true;
    let written = 0;
    const writing = (async () => {
      for (; growing; written += 1) await client.put(`key-${written}`, "1");
    })();
    const lines: string[] = [];
    const say = (line: string) => lines.push(line);
    const logger = { debug: say, info: say, warn: say, error: say };
    const second = await start({
      dataDir: join(base, "2"),
      listen: at[1],
      nodeId: 2,
      join: at.slice(0, 1),
      logger,
    });
    // Join through the second node, which is not the leader.
    const third = await start({ dataDir: join(base, "3"), listen: at[2], nodeId: 3, join: at[1] });
    const engines = [first, second, third];
    await until(() => engines.every((engine) => voters(engine).length === 3));
    growing = false;
    await writing;
    expect(written).toBeGreaterThan(0);
    const last = `key-${written - 1}`;
    expect(await third.client().getString(last, { consistency: "linearizable" })).toBe("1");
    expect(new Set(engines.map(({ identity }) => identity.clusterId)).size).toBe(1);
    expect(third.identity.joinedAt).toBeGreaterThan(second.identity.joinedAt);
    expect(lines).toContainEqual(expect.stringMatching(/^joined: node 2 is a learner as of/));
    expect(await readdir(join(base, "2"))).not.toContain(".pending-join");

    const watch = first.watchMembership();
    expect((await watch.next()).value).toMatchObject({ members: [1, 2, 3], learners: [] });
    await second.close();
    const again = { dataDir: join(base, "2"), listen: at[1], nodeId: 2, join: at[0], logger };
    const back = await start(again);
    await until(() => back.leaderInfo !== undefined);
  });

  it("forwards admin calls to members that joined after the first forwarded call", async () => {
    const base = temporaryDirectory();
    const engines: EmbeddedEngine[] = [];
    const add = async (): Promise<EmbeddedEngine> => {
      const nodeId = engines.length + 1;
      const listen = `127.0.0.1:${await freePort()}`;
      const seed = engines[0]?.address;
      const dataDir = join(base, `${nodeId}`);
      const engine = await start({ dataDir, nodeId, listen, ...(seed && { join: seed }) });
      engines.push(engine);
      return engine;
    };
    const [follower, ...first] = [await add(), await add(), await add()];
    const lead = async (engine: EmbeddedEngine): Promise<void> => {
      await until(() => engines.every((one) => voters(one).length === engines.length));
      await engine.admin.transferLeadership(engine.identity.nodeId);
      await until(() => follower.leaderInfo?.leaderId === engine.identity.nodeId);
      await until(() => engine.localNode.status().leaderReady);
    };
    await lead(first[0]!);
    await follower.admin.verify();
    await follower.auth.addRole("before");

    const [leader] = [await add(), await add()];
    await lead(leader);
    await leader.admin.removeMember([2, 3]);
    await Promise.all(first.map((engine) => engine.close()));
    await until(() => voters(follower).length === 3);

    await follower.auth.addRole("after");
    const { members } = await follower.admin.verify();
    expect(members.map(({ id }) => id).sort()).toEqual([1, 4, 5]);
  });

  it("promotes a standby learner to replace a dead voter without losing a write", async () => {
    const base = temporaryDirectory();
    const at: string[] = [];
    for (let id = 1; id <= 4; id += 1) at.push(`127.0.0.1:${await freePort()}`);
    const initialCluster = { 1: at[0]!, 2: at[1]!, 3: at[2]! };
    const engines = await Promise.all(
      [1, 2, 3].map((nodeId) => {
        const dataDir = join(base, String(nodeId));
        return start({ dataDir, nodeId, initialCluster, replaceAfterMs: 1_200 });
      }),
    );
    await Promise.all(engines.map((engine) => engine.waitReady()));
    const spare = await start({ dataDir: join(base, "4"), listen: at[3], nodeId: 4, join: at });
    const leader = engines.find(({ isLeader }) => isLeader)!;
    const gone = engines.find(({ isLeader }) => !isLeader)!;
    const { nodeId } = gone.identity;
    await leader.client().put("kept", "1");
    await until(() => applied(spare) === applied(leader));
    expect(voters(leader)).toEqual([1, 2, 3]);
    await gone.close();
    const left = [1, 2, 3, 4].filter((id) => id !== nodeId);
    await until(() => voters(spare).join() === left.join());
    await until(() => leader.localNode.membership.configuration.members.length === 4);
    const { members } = leader.localNode.membership.configuration;
    expect(members.find(({ id }) => id === nodeId)).toMatchObject({ status: "promotable" });
    expect(await spare.client().getString("kept")).toBe("1");
  });

  it("retries as the same node after a crash between the join response and saving the identity", async () => {
    const base = temporaryDirectory();
    const at = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
    // The leader keeps notifying a removed node for this long, so allow for a busy machine.
    const electionTimeoutMs = 3_000;
    const founding = { dataDir: join(base, "1"), listen: at[0], nodeId: 1, electionTimeoutMs };
    const first = await start(founding);
    await first.waitReady();
    const config = { dataDir: join(base, "2"), listen: at[1], nodeId: 2, join: at[0] };
    await mkdir(config.dataDir);
    await writeFile(join(config.dataDir, ".pending-join"), "a".repeat(32));
    await first.localNode.membership.change({
      kind: "addNode",
      nodeId: 2 as typeof first.identity.nodeId,
      address: at[1] ?? "",
      status: "readOnly",
    });
    const watch = first.watchMembership();
    expect((await watch.next()).value).toEqual({ members: [1], learners: [2], committedIndex: 4 });
    const second = await start({ ...config, joinAs: "readOnly" });
    expect(second.identity.instanceId).toBe("a".repeat(32));
    await until(() => second.leaderInfo?.leaderId === 1);
    const removal = { kind: "removeNode", nodeId: second.identity.nodeId } as const;
    const next = watch.next();
    await first.localNode.membership.change(removal);
    expect((await next).value).toMatchObject({ members: [1], learners: [] });
    expect(await second.closed).toMatchObject({ code: "NODE_REMOVED" });
    // The node learns of its removal from its own log, or from the leader just after starting.
    const again = start({ ...config, joinAs: "readOnly" });
    expect(
      await again.then(
        ({ closed }) => closed,
        (error: unknown) => error,
      ),
    ).toMatchObject({
      code: "NODE_REMOVED",
      message: expect.stringContaining("delete its data directory"),
    });
    const rest = watch.next();
    await first.close();
    expect(await rest).toEqual({ done: true, value: undefined });
  });

  it("starts a node from the leader's latest snapshot, even after a crash during the transfer", async () => {
    const base = temporaryDirectory();
    const at = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
    const first = await start({ dataDir: join(base, "1"), listen: at[0], nodeId: 1 });
    await first.waitReady();
    for (const key of ["a", "b", "c"]) await first.client().put(key, "1");
    const { lastIncluded } = await first.admin.saveSnapshot();
    await first.client().put("d", "1");
    const lines: string[] = [];
    const crash = new AbortController();
    const say = (line: string): void => {
      lines.push(line);
      if (line.startsWith("joined:")) crash.abort(new Error("crashed"));
    };
    const logger = { debug: say, info: say, warn: say, error: say };
    const config = { dataDir: join(base, "2"), listen: at[1], nodeId: 2, join: at[0], logger };
    await expect(start({ ...config, signal: crash.signal })).rejects.toThrow("crashed");
    const second = await start(config);
    expect(second.metrics().snapshotIndex).toBe(lastIncluded.index);
    expect(lines).toContainEqual(
      expect.stringContaining(`pulled 100 % of the snapshot at index ${lastIncluded.index}`),
    );
    await until(() => voters(second).includes(2 as never) || voters(second).length === 1);
    const read = second.client().getString("d", { consistency: "linearizable" });
    expect([await read, second.client().getLocal("a")]).toEqual(["1", Uint8Array.of(49)]);
  });

  it("rejects a new directory that claims an existing member's ID", async () => {
    const base = temporaryDirectory();
    const at = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
    const first = await start({ dataDir: join(base, "1"), listen: at[0], nodeId: 1 });
    await first.waitReady();
    const config = { listen: at[1], nodeId: 2, join: at[0], joinAs: "readOnly" } as const;
    const second = await start({ ...config, dataDir: join(base, "2") });
    await second.close();
    await expect(start({ ...config, dataDir: join(base, "wiped") })).rejects.toMatchObject({
      code: "INVALID_REQUEST",
      message: expect.stringContaining("d-engine member replace 2"),
    });
  });

  it("lets a node catch up from a leader that was removed and rejoined with a new directory", async () => {
    const base = temporaryDirectory();
    const at: string[] = [];
    for (let id = 1; id <= 3; id += 1) at.push(`127.0.0.1:${await freePort()}`);
    const node = (id: number, dataDir = String(id)) => {
      return { dataDir: join(base, dataDir), listen: at[id - 1], nodeId: id };
    };
    const first = await start(node(1));
    await first.waitReady();
    const change = first.localNode.membership.change.bind(first.localNode.membership);
    const replaced = await start({ ...node(2), join: at[0], joinAs: "readOnly" });
    const away = { ...node(3), join: at[0], joinAs: "readOnly" } as const;
    const third = await start(away);
    await first.client().put("k", "1");
    await until(() => applied(third) === applied(first));
    await third.close();

    const { nodeId } = replaced.identity;
    await change({ kind: "removeNode", nodeId });
    await replaced.closed;
    const second = await start({ ...node(2, "2-new"), join: at[0] });
    const promotion = { kind: "promoteLearner", nodeId, status: "active" } as const;
    const promote = () => change(promotion).then(() => "done", String);
    // Promotion is rejected until the learner has responded and caught up.
    await expect.poll(promote, { timeout: 15_000 }).toBe("done");
    await first.admin.transferLeadership(nodeId);
    await second.waitReady();
    await second.client().put("k", "2");

    const back = await start(away);
    await until(() => applied(back) === applied(second));
    expect(await back.client().getString("k", { consistency: "linearizable" })).toBe("2");
  });

  it.each([
    { name: "a missing listen address", config: {}, says: "is not listening" },
    { name: "an ephemeral port", config: { listen: "127.0.0.1:0" }, says: "cannot be dialed" },
    {
      name: "initialCluster combined with join",
      config: { listen: "127.0.0.1:9081", initialCluster: "1=127.0.0.1:9081" },
      says: "are mutually exclusive",
    },
    {
      name: "an invalid endpoint",
      config: { listen: "127.0.0.1:9081", join: "x" },
      says: '"x" is not',
    },
  ])("rejects $name", async ({ config, says }) => {
    const dataDir = temporaryDirectory();
    const asked = { dataDir, nodeId: 1, join: "127.0.0.1:9081", ...config };
    await expect(start(asked)).rejects.toMatchObject({ message: expect.stringContaining(says) });
  });
});
