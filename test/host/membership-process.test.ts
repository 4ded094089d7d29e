// @group processes
import { rmSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { connect, connectAdmin, type EngineClient, isEngineError } from "../../src/client/index.ts";
import { NodeProcesses } from "./node-processes.ts";

const readyTimeoutMs = 30_000;

/** Returns the voter IDs, including both halves of a joint configuration. */
async function voters(nodes: NodeProcesses): Promise<number[]> {
  await using admin = connectAdmin(nodes.addresses(), { timeoutMs: 2_000 });
  const { members } = await admin.members();
  return members.filter(({ status }) => status === "active").map(({ id }) => id);
}

async function untilVoters(nodes: NodeProcesses, ids: readonly number[]): Promise<void> {
  const found = () => voters(nodes).catch((error: Error) => error.message);
  await expect.poll(found, { timeout: 40_000, interval: 20 }).toEqual(ids);
}

describe("a node that was wiped", () => {
  it("is rejected under its old ID, and can rejoin with the fix that the error suggests", async () => {
    await using nodes = await NodeProcesses.of(3);
    await nodes.found([1, 2, 3]);
    await using client = await connect(nodes.addresses([1, 2]), { readyTimeoutMs });
    await client.put("k", "v");
    await nodes.crash([3]);
    rmSync(nodes.dataDir(3), { recursive: true });
    const join = ["--join", nodes.addresses([1, 2]).join(",")];
    const refused = await nodes.start(3, ...join).exited;
    expect(refused.status).toBe(6);
    expect(refused.stderr).toMatch(
      /^d-engine: .*"d-engine member replace 3", then start it again/m,
    );
    const endpoints = ["--endpoints", nodes.addresses([1, 2]).join(",")];
    const removed = await nodes.run("member", "remove", "3", ...endpoints);
    expect(removed).toMatchObject({ status: 0, stderr: "" });
    rmSync(nodes.dataDir(3), { recursive: true });
    await nodes.start(3, ...join).ready();
    await untilVoters(nodes, [1, 2, 3]);
    await using back = await connect(nodes.addresses([3]), { readyTimeoutMs });
    expect(await back.getString("k", { consistency: "linearizable" })).toBe("v");
  }, 120_000);
});

describe("a joining node", () => {
  it("retries until the cluster is up", async () => {
    await using nodes = await NodeProcesses.of(2);
    const early = nodes.start(2, "--join", nodes.addresses([1]).join(","), "--log-level", "info");
    await expect.poll(() => early.stderr, { timeout: 20_000 }).toMatch(/joining: retrying/);
    await nodes.found([1]);
    await early.ready();
    await untilVoters(nodes, [1]);
  });
});

describe("a node that was removed", () => {
  it("reports its removal, stops, and refuses to restart", async () => {
    await using nodes = await NodeProcesses.of(2);
    await nodes.found([1]);
    const joining = ["--join", nodes.addresses([1]).join(","), "--join-as", "read-only"];
    const learner = await nodes.start(2, ...joining).ready();
    const endpoints = ["--endpoints", nodes.addresses([1]).join(",")];
    expect((await nodes.run("member", "remove", "2", ...endpoints)).status).toBe(0);
    for (const { status, stderr } of [await learner.exited, await nodes.start(2).exited]) {
      expect(status).toBe(6);
      expect(stderr).toMatch(/^d-engine: node 2 was removed .*delete its data directory/m);
    }
  });

  it.each(["learner", "voter"])(
    "learns of its removal even if it was a %s that was down at the time",
    async (kind) => {
      await using nodes = await NodeProcesses.of(3);
      const isVoter = kind === "voter";
      await nodes.found(isVoter ? [1, 2, 3] : [1]);
      const joining = ["--join", nodes.addresses([1]).join(","), "--join-as", "read-only"];
      if (!isVoter) await nodes.start(3, ...joining).ready();
      await nodes.crash([3]);
      const endpoints = ["--endpoints", nodes.addresses([1]).join(",")];
      expect(await nodes.run("member", "remove", "3", ...endpoints)).toMatchObject({ status: 0 });
      const { status, stderr } = await nodes.start(3).exited;
      expect(status).toBe(6);
      // The node finds out from another member, or from a snapshot sent while the leader still
      // tracks it.
      const expected =
        /^d-engine: .*node 3 was removed .*(as reported by another member|or earlier)/m;
      expect(stderr).toMatch(expected);
    },
    60_000,
  );
});

describe("a cluster whose nodes all restart during a joint configuration change", () => {
  it("loses no acknowledged write, and completes or rolls back the change", async () => {
    await using nodes = await NodeProcesses.of(5);
    const all = [1, 2, 3, 4, 5];
    await nodes.found(all);
    const load = new Load(await connect(nodes.addresses(), { readyTimeoutMs }));
    await using admin = connectAdmin(nodes.addresses());
    const { leaderId } = await admin.members();
    const staying = all.filter((id) => id !== leaderId);
    const [one, two, three] = staying as [number, number, number];
    // With three of five nodes down, neither half has a quorum, so the change cannot complete.
    await load.until(20);
    for (const id of [one, two, three]) nodes.signal(id, "SIGSTOP");
    const removal = admin.removeMember([one, two], { timeoutMs: 500 }).catch((error) => error);
    expect(isEngineError(await removal, "OUTCOME_UNKNOWN"), String(await removal)).toBe(true);
    await nodes.crash(all);
    const restarted = all.map((id) => nodes.start(id));
    await settled(() => admin.removeMember([one, two]));
    for (const id of [one, two]) {
      const { stderr } = await restarted[id - 1]!.exited;
      expect(stderr).toMatch(/was removed .*delete its data directory/);
    }
    await load.until(load.acknowledged + 20);

    // Grow back to five: once the second learner catches up, both are promoted together.
    const rest = all.filter((id) => id !== one && id !== two);
    const join = ["--join", nodes.addresses(rest).join(",")];
    for (const id of [one, two]) {
      rmSync(nodes.dataDir(id), { recursive: true });
      nodes.start(id, ...join);
    }
    const grown = async () => (await voters(nodes).catch(() => [])).length;
    await expect.poll(grown, { timeout: 40_000, interval: 1 }).toBe(5);
    await nodes.crash(all);
    for (const id of all) nodes.start(id, ...(id === one || id === two ? join : []));
    await untilVoters(nodes, all);
    await load.until(load.acknowledged + 20);
    await load.end();
  }, 180_000);
});

/**
 * Retries a removal until it has taken effect. A removal in flight during the crash is either
 * completed by the next leader or discarded.
 */
async function settled(remove: () => Promise<unknown>): Promise<void> {
  const attempt = async (): Promise<string> => {
    try {
      await remove();
      return "done";
    } catch (error) {
      if (!isEngineError(error)) throw error;
      return error.message.includes("is not a member") ? "done" : error.message;
    }
  };
  await expect.poll(attempt, { timeout: 40_000, interval: 100 }).toBe("done");
}

/** Writes continuously and checks at the end that all acknowledged writes are present. */
class Load {
  acknowledged = 0;
  readonly #client: EngineClient;
  readonly #keys: string[] = [];
  #running = true;
  readonly #writing: Promise<void>;

  constructor(client: EngineClient) {
    this.#client = client;
    this.#writing = this.#write();
  }

  async until(count: number): Promise<void> {
    await expect.poll(() => this.acknowledged >= count, { timeout: 40_000 }).toBe(true);
  }

  async end(): Promise<void> {
    this.#running = false;
    await this.#writing;
    const { entries } = await this.#client.scanPrefix("load/");
    const found = new Set(entries.map(({ key }) => Buffer.from(key).toString()));
    expect(this.#keys.filter((key) => !found.has(key))).toEqual([]);
    await this.#client.close();
  }

  async #write(): Promise<void> {
    for (let number = 0; this.#running; number += 1) {
      const key = `load/${number}`;
      try {
        await this.#client.put(key, "1");
      } catch (error) {
        if (!isEngineError(error)) throw error;
        continue;
      }
      this.#keys.push(key);
      this.acknowledged += 1;
    }
  }
}
