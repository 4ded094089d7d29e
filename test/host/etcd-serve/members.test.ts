// @group processes
import { describe, expect, it, vi } from "vitest";
import { silentLogger } from "../../../src/base/ports/logger.ts";
import {
  COMPACT_EVERY_MS,
  compactByRevision,
} from "../../../src/cli/etcd/serve/compact-by-revision.ts";
import { Cluster, KV } from "../../../src/wire/proto/etcd.ts";
import { bytes, memberLines, ServeBed } from "./serve-bed.ts";

describe("a member of etcd serve", () => {
  it("joins only after member add, and keeps its names in the list while it is down", async () => {
    await using bed = new ServeBed();
    const [a, b] = [await bed.member("a"), await bed.member("b")];
    const first = await bed.start(a.flags);
    const client = bed.grpc(a.clientUrl);
    const joining = [
      ...[...b.flags, `--initial-cluster=a=${a.peerUrl},b=${b.peerUrl}`],
      ...["--initial-cluster-state=existing", `--advertise-client-urls=${b.clientUrl},http://b:1`],
    ];
    await expect(bed.start(joining)).rejects.toThrow(`member add b --peer-urls=${b.peerUrl}`);
    const peerURLs = [b.peerUrl, "http://b:2"];
    const added = await client.ask(Cluster.method.memberAdd, { peerURLs, isLearner: true });
    expect(added).toHaveProperty("answer.member.peerURLs", peerURLs);
    const lineOfA = `a ${a.peerUrl} ${a.clientUrl}`;
    expect(await memberLines(client)).toEqual([` ${b.peerUrl}  learner`, lineOfA]);
    const second = await bed.start([...joining, `--initial-advertise-peer-urls=${peerURLs}`]);
    const lines = [lineOfA, `b ${peerURLs} ${b.clientUrl},http://b:1 learner`];
    await expect.poll(() => memberLines(client)).toEqual(lines);
    await expect.poll(() => bed.notes).toContainEqual(expect.stringContaining("node 2 is at"));
    await second.close();
    await first.close();
    // The flags of the first start have no effect any more.
    await bed.start([...a.flags, "--discovery-srv=example.com", "--initial-cluster=x=http://x:1"]);
    expect(await memberLines(bed.grpc(a.clientUrl))).toEqual(lines);
  });

  it("starts with the highest request limits if the flags ask for more", async () => {
    await using bed = new ServeBed();
    const { flags } = await bed.member("a");
    await bed.start([...flags, "--max-request-bytes=2000000000", "--max-txn-ops=4000000000"]);
    expect(bed.warnings).toContain("--max-txn-ops is lowered to 1000000, the highest possible");
  });

  it("limits the store to --quota-backend-bytes", async () => {
    await using bed = new ServeBed();
    const { flags, clientUrl } = await bed.member("a");
    const server = await bed.start([...flags, "--quota-backend-bytes=1000000"]);
    const client = bed.grpc(clientUrl);
    const put = (key: string) =>
      client.ask(KV.method.put, { key: bytes(key), value: new Uint8Array(1_100_000) });
    await put("a");
    expect(await put("b")).toHaveProperty("status", "RESOURCE_EXHAUSTED");
    await server.close();
    await bed.start([...flags, `--quota-backend-bytes=${2 ** 50}`]);
    const again = bed.grpc(clientUrl);
    expect(await again.ask(KV.method.put, { key: bytes("b") })).toHaveProperty("answer");
  });

  it("keeps the given number of revisions", async () => {
    await using bed = new ServeBed();
    const { flags, clientUrl } = await bed.member("a");
    const { engine } = await bed.start(flags);
    const client = engine.client();
    for (const value of "abcde") await client.put("k", value);
    vi.useFakeTimers({ toFake: ["setInterval"] });
    try {
      compactByRevision(engine, 2, silentLogger);
      vi.advanceTimersByTime(COMPACT_EVERY_MS);
    } finally {
      vi.useRealTimers();
    }
    const { revision } = engine.localNode.status();
    const reader = bed.grpc(clientUrl);
    const readAt = (back: number) =>
      reader.ask(KV.method.range, { key: bytes("k"), revision: BigInt(revision - back) });
    await expect.poll(() => readAt(3)).toHaveProperty("status", "OUT_OF_RANGE");
    expect(await readAt(2)).toHaveProperty("answer");
  });
});
