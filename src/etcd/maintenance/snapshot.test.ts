import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, describe, expect, it } from "vitest";
import { Bed, type EtcdLike } from "../../../test/etcd/bed.ts";
import { plain } from "../../../test/etcd/comparable.ts";
import { EtcdProcess, etcdctl, hasEtcd } from "../../../test/etcd/etcd-process.ts";
import { checkedBytes, savedSnapshot } from "../../../test/etcd/saved-snapshot.ts";
import { EngineError } from "../../base/errors.ts";
import { KV, Lease, Maintenance } from "../../wire/proto/etcd.ts";
import { BoltReader } from "../bolt/bolt-reader.ts";

const everything = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

const leases = [-42n, 42n, 2n ** 62n];

/**
 * Builds a store with more keys than fit under one branch page, including keys that share a
 * revision and deleted keys.
 */
async function filledBed(): Promise<Bed> {
  const bed = await Bed.start();
  for (const ID of leases) await bed.ask(Lease.method.leaseGrant, { ID, TTL: 3_600n });
  for (let batch = 0; batch < 16; batch++) {
    const success = Array.from({ length: 100 }, (_, at) => {
      const name = String((batch * 100 + at * 7) % 1_400).padStart(4, "0");
      const value = Buffer.alloc(at === 9 ? 20_000 : 10 * at, name);
      const put = { key: Buffer.from(`keys/${name}`), value, lease: leases[at - 3] ?? 0n };
      return { request: { case: "requestPut" as const, value: put } };
    });
    await bed.ask(KV.method.txn, { success });
  }
  await bed.ask(KV.method.deleteRange, {
    key: Buffer.from("keys/0100"),
    rangeEnd: Buffer.from("keys/0200"),
  });
  return bed;
}

describe("a snapshot", () => {
  let bed: Bed;
  let snapshot: Buffer;

  beforeAll(async () => {
    bed = await filledBed();
    snapshot = await savedSnapshot(bed);
  });

  it("stores each key under the revision that wrote it", async () => {
    const reader = new BoltReader(checkedBytes(snapshot));
    const keys = [...reader.entries("key")].map(({ key }) => key.toString("hex"));
    expect(keys).toEqual([...new Set(keys)].sort());
    expect(keys).toHaveLength(bed.running.store.keys);
    expect(reader.entries("no such bucket").next().done).toBe(true);
  });

  it("ends for a stalled reader when the node needs the disk space", async () => {
    const stalled = await Bed.start();
    const { clock, node } = stalled.running;
    const errors: unknown[] = [];
    const failed = (error: unknown) => void errors.push(error);
    stalled.unread = [];
    stalled.open(Maintenance.method.snapshot, () => undefined, { failed }).send({});
    await clock.advanceUntil(() => stalled.unread?.length === 1);
    node.driver.transferSpace.close(new EngineError("DISK_FULL", "no space"));
    await clock.advance(10);
    expect(errors).toMatchObject([{ status: "RESOURCE_EXHAUSTED" }]);
  });

  it("rejects a file with a missing or corrupt page", () => {
    const { size, read } = checkedBytes(snapshot);
    const cut = { size, read: (at: number, length: number) => read(at, at > 20_000 ? 0 : length) };
    expect(() => new BoltReader(cut)).toThrow(/is missing page/);
    expect(() => new BoltReader({ size, read: () => Buffer.alloc(80) })).toThrow(
      /no valid meta page/,
    );
  });

  it.runIf(hasEtcd)(
    "restores into etcd with the same keys, revisions and leases (needs etcd)",
    async () => {
      const directory = mkdtempSync(join(tmpdir(), "snapshot-"));
      try {
        const file = join(directory, "saved.db");
        writeFileSync(file, snapshot);
        // etcdctl reports the revision of the newest key, and the latest revision only deleted keys.
        const { revision } = JSON.parse(etcdctl("snapshot", "status", file, "-w=json"));
        expect(revision).toBe(bed.running.store.revision - 1);
        await using etcd = await EtcdProcess.start(file);
        const look = async (at: EtcdLike) => {
          const found: unknown[] = [];
          for (const ID of leases) {
            const lease = await at.ask(Lease.method.leaseTimeToLive, { ID, keys: true });
            if (!("answer" in lease)) throw new Error(lease.text);
            const { keys, grantedTTL } = lease.answer;
            found.push(grantedTTL, keys.map((key) => Buffer.from(key).toString()).sort());
          }
          return [
            plain(await at.ask(KV.method.range, everything)),
            found,
            plain(await at.ask(KV.method.put, { key: Buffer.from("next") })),
          ];
        };
        expect(await look(etcd)).toEqual(await look(bed));
      } finally {
        rmSync(directory, { recursive: true, force: true });
      }
    },
  );
});
