// @group processes
import { cpSync, readdirSync, rmSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { rejoining } from "../../src/cli/node-lifetime.ts";
import { runCli } from "../../src/cli/run-cli.ts";
import type { EmbeddedEngine, EngineConfig } from "../../src/index.ts";
import type { KvNode } from "../../src/member/node/kv-node/kv-node.ts";
import { RejoinRequired } from "../../src/member/node/members/rejoin-required.ts";
import type { KvStore } from "../../src/store/kv/kv-store.ts";
import { freePort } from "../../tools/harness/index.ts";
import { capture } from "./captured-io.ts";
import { engineIn, temporaryDirectory } from "./engine-in.ts";

const ids = [1, 2, 3];

async function cli(...args: string[]) {
  const { io, result } = capture();
  const code = await runCli(args, io);
  return { code, ...result() };
}

/** Starts three members that all have the key "x". */
async function cluster(config: Partial<EngineConfig> = {}) {
  const addresses: string[] = [];
  for (const _ of ids) addresses.push(`127.0.0.1:${await freePort()}`);
  const directories = ids.map(() => `${temporaryDirectory()}/data`);
  const initialCluster = addresses.map((address, at) => `${at + 1}=${address}`).join(",");
  const engines = new Map<number, EmbeddedEngine>();
  const directory = (id: number): string => directories[id - 1]!;
  const node = (id: number): EmbeddedEngine => engines.get(id)!;
  const start = async (nodeId: number): Promise<void> => {
    const ports = { listen: addresses[nodeId - 1], adminListen: "127.0.0.1:0" };
    const own = { ...config, ...ports, nodeId, initialCluster };
    engines.set(nodeId, await engineIn(directory(nodeId), own));
  };
  await Promise.all(ids.map(start));
  const { leaderId } = await node(1).waitReady({ timeoutMs: 20_000 });
  await node(leaderId).client().put("x", "value");
  for (const id of ids) await node(id).client().get("x");
  const [follower, other] = ids.filter((id) => id !== leaderId) as [number, number];
  const endpoints = ["--endpoints", addresses.join(",")];
  return { leaderId, follower, other, endpoints, directory, node, start };
}

/** Flips a bit of a stored value, as bad memory would. */
function corrupt(engine: EmbeddedEngine): void {
  const store = (engine.localNode as KvNode).store.readSource as KvStore;
  const { bytes, from } = store.records.parts("x")!;
  bytes[from]! ^= 1;
}

async function metric(engine: EmbeddedEngine, name: string): Promise<string | undefined> {
  const text = await (await fetch(`http://${engine.adminAddress}/metrics`)).text();
  return new RegExp(`^d_engine_${name}\\S* (\\d+)$`, "m").exec(text)?.[1];
}

async function etcdAlarms(engine: EmbeddedEngine): Promise<unknown> {
  const url = `http://${engine.address}/v3/maintenance/alarm`;
  const response = await fetch(url, { method: "POST", body: "{}" });
  return ((await response.json()) as { alarms?: unknown }).alarms;
}

describe("a member whose data differs", () => {
  it("is found by verify, raises alarms, stops, and recovers when it is started again", async () => {
    const { leaderId, follower, endpoints, directory, node, start } = await cluster({ etcd: true });
    const leader = node(leaderId);
    expect(await cli("verify", ...endpoints)).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^(node \d {2}[0-9a-f]{16}\n){3}ok, all members have the same/),
    });

    corrupt(node(follower));
    const found = await cli("verify", "--json", ...endpoints);
    expect([found.code, JSON.parse(found.out).result]).toEqual([3, "different"]);
    expect(await node(follower).closed).toBeInstanceOf(RejoinRequired);
    await expect.poll(() => metric(leader, "diverged_members")).toBe("1");
    expect((await cli("status", ...endpoints)).out).toContain(
      `the data of node ${follower} differs from that of the majority`,
    );
    expect(await etcdAlarms(leader)).toEqual([{ memberID: String(follower), alarm: "CORRUPT" }]);
    expect((await fetch(`http://${leader.address}/health`)).status).toBe(200);

    await start(follower);
    await node(follower).waitReady({ timeoutMs: 20_000 });
    expect(await node(follower).client().getString("x")).toBe("value");
    expect(readdirSync(directory(follower))).toContainEqual(expect.stringMatching(/^damaged-/));
    const { members } = await node(follower).admin.verify();
    expect(members.map(({ hash }) => hash)).toEqual(ids.map(() => expect.any(String)));
    expect(new Set(members.map(({ hash }) => hash)).size).toBe(1);
    await expect.poll(() => metric(leader, "diverged_members")).toBe("0");
    expect(await metric(leader, "divergences_total")).toBe("1");
  });

  it("stops the service without a majority, but still gives a backup", async () => {
    const { leaderId, follower, other, endpoints, node } = await cluster({ etcd: true });
    await node(other).close();
    expect(await cli("verify", ...endpoints)).toMatchObject({
      code: 1,
      out: expect.stringContaining(`node ${other}  does not respond`),
    });
    corrupt(node(follower));
    await node(leaderId).admin.verify();
    for (const engine of [node(leaderId), node(follower)]) {
      await expect.poll(() => metric(engine, "diverged_members")).toBe("1");
      expect(() => engine.client().getLocal("x")).toThrow("no majority shows which is right");
      const health = await fetch(`http://${engine.address}/health`);
      expect(await health.json()).toMatchObject({ reason: "ALARM CORRUPT" });
    }
    const save = [
      "snapshot",
      "save",
      `${temporaryDirectory()}/backup`,
      "--consistency",
      "eventual",
    ];
    expect((await cli(...save, "--endpoints", node(leaderId).address!)).code).toBe(0);
  });
});

it("starts a majority of copied directories once the operator trusts them", async () => {
  const { directory, node, start } = await cluster();
  await Promise.all(ids.map((id) => node(id).close()));
  for (const id of [1, 2]) {
    cpSync(directory(id), `${directory(id)}.copy`, { recursive: true });
    rmSync(directory(id), { recursive: true });
    cpSync(`${directory(id)}.copy`, directory(id), { recursive: true });
  }
  await Promise.all([1, 2].map(start));
  for (const id of [1, 2]) {
    await expect
      .poll(() => node(id).localNode.health().reasons)
      .toEqual([expect.stringMatching(/waiting for node 3 \S+ to .*d-engine repair --trust-copy/)]);
  }
  for (const id of [1, 2]) {
    await node(id).close();
    expect((await cli("repair", "--trust-copy", "--data-dir", directory(id))).code).toBe(0);
  }
  await Promise.all([1, 2].map(start));
  await node(1).waitReady({ timeoutMs: 20_000 });
  expect(await node(1).client().getString("x")).toBe("value");
});

it("makes the start command run a node again only if it stopped to replace its data", async () => {
  const other = new Error("disk failure");
  const errors = [new RejoinRequired("differs"), other];
  const serving = rejoining(() => Promise.reject(errors.shift()), new AbortController().signal);
  await expect(serving).rejects.toBe(other);
});
