// @group processes
import { rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { runCli } from "../../../src/cli/run-cli.ts";
import { Cluster } from "../../../src/wire/proto/etcd.ts";
import { capture } from "../captured-io.ts";
import { memberLines, ServeBed } from "./serve-bed.ts";

const quick = ["--heartbeat-interval=30", "--election-timeout=150"];

async function run(...args: string[]) {
  const { io, result } = capture();
  return { code: await runCli(args, io), ...result() };
}

/** Starts a cluster of two with one key, and loses the directory of member b. */
async function loseMajority(bed: ServeBed) {
  const [a, b] = [await bed.member("a"), await bed.member("b")];
  const shared = [...quick, `--initial-cluster=a=${a.peerUrl},b=${b.peerUrl}`];
  const [flagsOfA, flagsOfB] = [a.flags.concat(shared), b.flags.concat(shared)];
  const [survivor, lost] = await Promise.all([bed.start(flagsOfA), bed.start(flagsOfB)]);
  await survivor.engine.waitReady();
  await expect.poll(() => survivor.engine.client().put("key", "value")).toBeDefined();
  await lost.close();
  rmSync(join(bed.folder, "b"), { recursive: true });
  return { a, b, flagsOfA, flagsOfB, survivor };
}

describe("a cluster that has lost its majority", () => {
  it("is led to d-engine rescue, which brings its data back", async () => {
    await using bed = new ServeBed();
    const { a, flagsOfA, flagsOfB, survivor } = await loseMajority(bed);
    const advice = /d-engine rescue/;
    await expect.poll(() => bed.warnings.join("\n")).toMatch(/no leader for .*d-engine rescue/);
    const endpoints = `--endpoints=${new URL(a.clientUrl).host}`;
    expect((await run("status", endpoints)).out).toMatch(advice);
    const put = () => run("put", "k", "v", endpoints, "--timeout=300ms");
    await expect.poll(async () => (await put()).err).toMatch(advice);
    const stopped = bed.start(flagsOfB).then((empty) => empty.closed);
    expect(`${await stopped.catch((error: unknown) => error)}`).toMatch(advice);
    const dataDir = `--data-dir=${survivor.dataDir}`;
    expect((await run("rescue", dataDir)).err).toMatch(/is open|in use/);
    await survivor.close();
    expect((await run("repair", dataDir)).out).toMatch(advice);
    expect((await run("rescue", dataDir)).out).toMatch(/^ok, .* the only member of the new/);
    const { engine } = await bed.start(flagsOfA);
    await engine.waitReady();
    expect(await engine.client().getString("key")).toBe("value");
    expect(engine.identity.clusterId).not.toBe(survivor.engine.identity.clusterId);
  });

  it("grows again after --force-new-cluster, even if all members keep that flag", async () => {
    await using bed = new ServeBed();
    const { a, b, flagsOfA, flagsOfB, survivor } = await loseMajority(bed);
    await survivor.close();
    const startA = () => bed.start([...flagsOfA, "--force-new-cluster"]);
    const startB = () =>
      bed.start([...flagsOfB, "--force-new-cluster", "--initial-cluster-state=existing"]);
    const first = await startA();
    await first.engine.waitReady();
    await bed.grpc(a.clientUrl).ask(Cluster.method.memberAdd, { peerURLs: [b.peerUrl] });
    const second = await startB();
    const both = [a, b].map(({ name, peerUrl, clientUrl }) => `${name} ${peerUrl} ${clientUrl}`);
    const client = bed.grpc(b.clientUrl);
    await expect.poll(() => memberLines(client)).toEqual(both);
    await Promise.all([first.close(), second.close()]);
    for (const { engine } of await Promise.all([startA(), startB()])) {
      expect(engine.identity.clusterId).toBe(first.engine.identity.clusterId);
      await expect.poll(() => engine.client().getString("key")).toBe("value");
    }
    expect(bed.warnings).toContainEqual(expect.stringContaining("the previous start had it too"));
  });
});
