// @group processes
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { nodeChannel } from "../../src/client/connections/default-ports.ts";
import { EmbeddedEngine } from "../../src/index.ts";
import { KV, Maintenance, Watch } from "../../src/wire/proto/etcd.ts";
import { freePort } from "../../tools/harness/index.ts";
import { EtcdChannel } from "../etcd/etcd-channel.ts";
import { threeEngines } from "./three-engines.ts";

const key = Buffer.from("key");

function clientOf({ address }: EmbeddedEngine): EtcdChannel {
  const etcd = new EtcdChannel(nodeChannel(address!, { answerBytesMax: -1 }));
  onTestFinished(() => etcd.close());
  return etcd;
}

/** Returns a function that adds up the series with this name and these labels. */
async function scrape({ address }: EmbeddedEngine) {
  const lines = (await (await fetch(`http://${address}/metrics`)).text()).split("\n");
  return (name: string, ...labels: string[]): number => {
    const series = lines.filter(
      (line) => line.split(/[{ ]/)[0] === name && labels.every((label) => line.includes(label)),
    );
    expect(series, `${name} ${labels}`).not.toEqual([]);
    return series.reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
  };
}

it("reports real values for etcd's alerts and dashboard", async () => {
  const root = mkdtempSync(join(tmpdir(), "d-engine-"));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const directories = ["1", "2", "3"].map((name) => join(root, name));
  await using cluster = await threeEngines(directories, { etcd: true, requestTimeoutMs: 1_000 });
  const [leader, follower] = [await cluster.leader(), await cluster.follower()];
  const etcd = clientOf(follower);
  const value = Buffer.alloc(100_000);
  await etcd.ask(KV.method.put, { key, value });
  await etcd.ask(KV.method.put, { key, lease: 7n });
  await etcd.ask(KV.method.range, { key });
  const watch = await new Promise<{ close(): void }>((resolve) => {
    const stream = etcd.open(Watch.method.watch, () => resolve(stream));
    stream.send({ requestUnion: { case: "createRequest", value: { key } } });
  });

  const own = await scrape(follower);
  const [put, watches] = ['grpc_method="Put"', 'grpc_service="etcdserverpb.Watch"'];
  expect(own("grpc_server_started_total", put, 'grpc_type="unary"')).toBe(2);
  expect(own("grpc_server_handled_total", put, 'grpc_code="OK"')).toBe(1);
  expect(own("grpc_server_handled_total", put, 'grpc_code="NotFound"')).toBe(1);
  expect(own("grpc_server_handling_seconds_bucket", put, 'le="+Inf"')).toBe(2);
  expect(own("grpc_server_started_total", watches, 'grpc_type="bidi_stream"')).toBe(1);
  expect(own("grpc_server_handled_total", watches)).toBe(0);
  expect(own("etcd_server_has_leader")).toBe(1);
  for (const name of [
    "etcd_network_client_grpc_received_bytes_total",
    "etcd_network_client_grpc_sent_bytes_total",
    "etcd_network_peer_received_bytes_total",
    "etcd_mvcc_db_total_size_in_bytes",
    "etcd_mvcc_db_total_size_in_use_in_bytes",
    "etcd_server_quota_backend_bytes",
    "process_resident_memory_bytes",
  ]) {
    expect(own(name), name).toBeGreaterThan(value.length);
  }
  for (const name of [
    "etcd_server_leader_changes_seen_total",
    "etcd_disk_wal_fsync_duration_seconds_bucket",
    "etcd_disk_backend_commit_duration_seconds_bucket",
  ]) {
    expect(own(name), name).toBeGreaterThan(0);
  }
  const leading = await scrape(leader);
  expect(leading("grpc_server_started_total", put)).toBe(0);
  expect(leading("etcd_network_peer_sent_bytes_total")).toBeGreaterThan(value.length);

  const latest = async (name: string, ...labels: string[]) =>
    (await scrape(follower))(name, ...labels);
  await expect
    .poll(() => latest("etcd_network_peer_round_trip_time_seconds_count"))
    .toBeGreaterThan(0);
  watch.close();
  await expect.poll(() => latest("grpc_server_handled_total", watches, '"Canceled"')).toBe(1);

  const failures = await latest("etcd_network_peer_sent_failures_total");
  await cluster.engines.find((one) => one !== leader && one !== follower)!.close();
  await leader.close();
  await expect.poll(() => latest("etcd_server_has_leader")).toBe(0);
  await fetch(`http://${follower.address}/v3/kv/put`, { method: "POST", body: '{"key":"YQ=="}' });
  expect(await latest("etcd_server_proposals_failed_total")).toBe(1);
  expect(await latest("etcd_network_peer_sent_failures_total")).toBeGreaterThan(failures);
});

it("fails /health and reports the alarm while the store is full", async () => {
  const [listen, quota] = [`127.0.0.1:${await freePort()}`, 16 * 1024 * 1024];
  await using engine = await EmbeddedEngine.startInMemory({
    listen,
    etcd: true,
    storeBytesMax: quota,
  });
  const etcd = clientOf(engine);
  const health = async (query = "") => {
    const response = await fetch(`http://${listen}/health${query}`);
    return [response.status, await response.json()];
  };
  expect(await health()).toEqual([200, { health: "true", reason: "" }]);
  const value = Buffer.alloc(1_000_000);
  for (let at = 0; at < 20; at++)
    await etcd.ask(KV.method.put, { key: Buffer.from(`${at}`), value });
  expect(await health()).toEqual([503, { health: "false", reason: "ALARM NOSPACE" }]);
  expect(await health("?exclude=NOSPACE")).toEqual([200, { health: "true", reason: "" }]);
  expect(await etcd.ask(Maintenance.method.status, {})).toMatchObject({
    answer: { dbSizeQuota: BigInt(quota), errors: ["memberID:1 alarm:NOSPACE "] },
  });
  const metric = await scrape(engine);
  const share =
    metric("etcd_mvcc_db_total_size_in_bytes") / metric("etcd_server_quota_backend_bytes");
  expect(share).toBeGreaterThan(0.95);
});
