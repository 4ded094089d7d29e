// @group processes
import { randomBytes } from "node:crypto";
import { describe, expect, it } from "vitest";
import { runCli } from "../../src/cli/run-cli.ts";
import type { EmbeddedEngine, EngineConfig } from "../../src/index.ts";
import { freePort } from "../../tools/harness/index.ts";
import { capture } from "./captured-io.ts";
import { engineIn, temporaryDirectory } from "./engine-in.ts";

const KiB = 1024;
const MiB = 1024 * KiB;
type Limits = Partial<EngineConfig>;
const large: Limits = {
  requestBytesMax: 128 * MiB,
  segmentBytes: 128 * MiB,
  valueBytesMax: 40 * MiB,
};
const small: Limits = {
  requestBytesMax: 128 * KiB,
  segmentBytes: 64 * KiB,
  valueBytesMax: 8 * KiB,
};

/** Starts three members with these limits. */
async function clusterOf(...limits: readonly Limits[]) {
  const addresses: string[] = [];
  for (const _ of limits) addresses.push(`127.0.0.1:${await freePort()}`);
  const directories = limits.map(() => temporaryDirectory());
  const initialCluster = addresses.map((address, at) => `${at + 1}=${address}`).join(",");
  const engines = new Map<number, EmbeddedEngine>();
  const start = async (nodeId: number, own: Limits): Promise<void> => {
    const ports = { listen: addresses[nodeId - 1], adminListen: "127.0.0.1:0" };
    const config = { ...own, ...ports, nodeId, initialCluster };
    engines.set(nodeId, await engineIn(directories[nodeId - 1]!, config));
  };
  const node = (id: number): EmbeddedEngine => engines.get(id)!;
  const lead = async (id: number): Promise<void> => {
    const { leaderId } = await node(id).waitReady({ timeoutMs: 20_000 });
    if (leaderId !== id) await node(leaderId).admin.transferLeadership(id);
    await node(id).client().put("leader", String(id));
  };
  await Promise.all(limits.map((own, at) => start(at + 1, own)));
  return { addresses, start, node, lead };
}

async function differingLimits(engine: EmbeddedEngine): Promise<string | undefined> {
  const text = await (await fetch(`http://${engine.adminAddress}/metrics`)).text();
  return /^d_engine_limits_differing\S* (\d+)$/m.exec(text)?.[1];
}

describe("members with different limits", () => {
  it("admit writes within the smallest limits, and report the difference until it is gone", async () => {
    const few = { keyBytesMax: 20, txnOperationsMax: 20, keysMax: 3, leasesMax: 1 };
    const cluster = await clusterOf(large, large, { ...small, ...few });
    await cluster.lead(1);
    const client = cluster.node(1).client();
    const refusal = (text: string) => ({
      outcome: "rejected",
      message: expect.stringContaining(text),
    });
    const value = randomBytes(9 * KiB);
    await expect(client.put("a", value)).rejects.toMatchObject(
      refusal("valueBytesMax = 8192 on node 3"),
    );
    await expect(client.put("a", randomBytes(MiB))).rejects.toMatchObject(
      refusal("at most 61440 on node 3"),
    );
    await expect(client.put("a".repeat(21), "")).rejects.toMatchObject(
      refusal("keyBytesMax = 20 on node 3"),
    );
    await client.put("a", "");
    await client.put("b", "");
    await expect(client.put("c", "")).rejects.toMatchObject(refusal("keysMax = 3 on node 3"));

    expect(await differingLimits(cluster.node(1))).toBe("7");
    const { io, result } = capture();
    await runCli(["status", "--endpoints", cluster.addresses.join(",")], io);
    expect(result().out).toMatch(
      /warning +value_bytes_max differs between members \(8192 on node 3; 41943040 on nodes 1, 2\)/,
    );

    await cluster.node(3).close();
    await expect(client.put("a", value)).rejects.toMatchObject(refusal("on node 3"));
    await cluster.start(3, large);
    await expect.poll(() => differingLimits(cluster.node(1))).toBe("0");
    await client.put("c", value);
  });

  it("replicate an entry that was logged before all of them lowered their limits", async () => {
    // All members share this thread. On a busy machine, the large entry blocks it for over a second.
    const patient = { ...large, electionTimeoutMs: 5_000 };
    const cluster = await clusterOf(patient, patient, patient);
    await cluster.lead(1);
    await cluster.node(3).close();
    // Larger than the send queue of a member with small limits.
    const value = Buffer.alloc(33 * MiB, "large");
    await cluster.node(1).client().put("large", value, { timeoutMs: 30_000 });
    await cluster.node(2).close();
    await cluster.node(1).close();
    // Node 1 cannot commit anything until node 3 has the large entry.
    await Promise.all([cluster.start(1, small), cluster.start(3, small)]);
    await cluster.node(3).waitReady({ timeoutMs: 30_000 });
    const stored = await cluster.node(3).client().get("large", { timeoutMs: 30_000 });
    expect(value.equals(stored!)).toBe(true);
  });

  it("install a snapshot whose chunks exceed their own request limit", async () => {
    const purging = { logTailBytes: 0, snapshotEntries: 1, segmentBytes: 2 * MiB };
    const sender = { ...purging, valueBytesMax: 900 * KiB };
    const cluster = await clusterOf(sender, sender, sender);
    await cluster.lead(1);
    await cluster.node(3).close();
    const value = randomBytes(900 * KiB);
    for (let key = 0; key < 8; key++) await cluster.node(1).client().put(`key ${key}`, value);
    await expect.poll(() => cluster.node(1).metrics().logPurges).toBeGreaterThan(0);
    await cluster.start(3, small);
    await expect.poll(() => cluster.node(3).metrics().snapshotsInstalled).toBeGreaterThan(0);
    expect(await cluster.node(3).client().get("key 0")).toHaveLength(value.length);
  });
});
