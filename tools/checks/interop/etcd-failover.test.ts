// @group interop
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { expect, it } from "vitest";
import { nodeChannel } from "../../../src/client/connections/default-ports.ts";
import { KV, Watch } from "../../../src/wire/proto/etcd.ts";
import { EtcdChannel } from "../../../test/etcd/etcd-channel.ts";
import { ThreeNodes } from "./three-nodes.ts";

const root = join(import.meta.dirname, "..", "..", "..");
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const writersAtEach = 3;

it("applies each etcd write exactly once across forwarding and leader changes", async () => {
  const folder = mkdtempSync(join(tmpdir(), "etcd-failover-"));
  await using cluster = await ThreeNodes.start(root, join(folder, "data"), ["--etcd", "true"]);
  const [follower = "", ...others] = await cluster.followersFirst();
  const nodes = [follower, ...others].map(
    (address) => new EtcdChannel(nodeChannel(address, { answerBytesMax: -1 })),
  );
  /** The revision of each acknowledged value. */
  const acknowledged = new Map<string, bigint>();
  let isOver = false;
  const write = async (node: EtcdChannel, name: string): Promise<void> => {
    for (let at = 0; !isOver; at++) {
      const value = `${name} ${at}`;
      const result = await node.ask(KV.method.put, { key: bytes(name), value: bytes(value) });
      if ("answer" in result) acknowledged.set(value, result.answer.header!.revision);
      else await setTimeout(20);
    }
  };
  const writers = nodes.flatMap((node, at) =>
    Array.from({ length: writersAtEach }, (_, nr) => write(node, `${at}.${nr}`)),
  );
  await expect.poll(() => acknowledged.size, { timeout: 30_000 }).toBeGreaterThan(300);
  await cluster.killLeader();
  const before = acknowledged.size;
  await expect.poll(() => acknowledged.size, { timeout: 30_000 }).toBeGreaterThan(before + 100);
  isOver = true;
  await Promise.all(writers);

  const newest = Math.max(...[...acknowledged.values()].map(Number));
  const seen: [value: string, revision: bigint][] = [];
  const stream = nodes[0]!.open(Watch.method.watch, ({ events }) => {
    for (const { kv } of events) seen.push([new TextDecoder().decode(kv!.value), kv!.modRevision]);
  });
  const all = { key: bytes("\0"), rangeEnd: bytes("\0"), startRevision: 1n };
  stream.send({ requestUnion: { case: "createRequest", value: all } });
  await expect.poll(() => Number(seen.at(-1)?.[1] ?? 0)).toBeGreaterThanOrEqual(newest);
  expect(new Set(seen.map(([value]) => value)).size).toBe(seen.length);
  expect(seen.map(([, revision]) => Number(revision))).toEqual(seen.map((_, at) => at + 2));
  const revisions = new Map(seen);
  const lost = [...acknowledged].filter(([value, at]) => revisions.get(value) !== at);
  expect(lost).toEqual([]);
  for (const node of nodes) node.close();
  rmSync(folder, { recursive: true, force: true });
}, 120_000);
