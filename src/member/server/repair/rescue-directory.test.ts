import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { openStorage, withNode } from "../../../../test/server/repair/offline-node.ts";
import {
  batchWith,
  imageOf,
  withDirectory,
  write,
} from "../../../../test/server/repair/stored-files.ts";
import { type LogIndex, nodeId } from "../../../base/ids.ts";
import type { Payload } from "../../../raft/entry.ts";
import { RESTORED_REVISION_GAP } from "../../../store/kv/snapshot/restore-backup.ts";
import {
  entryOf,
  hardStateOf,
  LogSession,
  testIdentity,
} from "../../../store/storage/testing/log-session.ts";
import { encodePut } from "../../../wire/codec/put-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { appendStamp, encodeKvWrite } from "../../../wire/codec/write-marks.ts";
import { rescueDirectory } from "./rescue-directory.ts";
import { forgetRescueOrder, rescueOnce } from "./rescue-once.ts";

const members = [1, 2, 3].map((id) => {
  return { id: nodeId(id), address: `node-${id}:9081`, status: "active" as const };
});
const identity = {
  ...testIdentity,
  nodeId: nodeId(2),
  bootstrap: { ...testIdentity.bootstrap, members },
};

function put(key: string): Payload {
  const [name, value] = [Buffer.from(key), Buffer.from(`value of ${key}`)];
  return { kind: "command", command: encodePut(new Slab(), name, value, 0) };
}

const puts = ["a", "b", "c"].map(put);
const removal = (id: number): Payload => {
  return { kind: "config", change: { kind: "removeNode", nodeId: nodeId(id) } };
};

/** Writes the log of a follower that knows only `committed` of its entries to be committed. */
async function follow(dataDir: string, payloads: readonly Payload[], committed = 1): Promise<void> {
  const session = new LogSession(await openStorage(dataDir, identity));
  await session.persist({ hardState: hardStateOf(4, 1) });
  for (const [at, payload] of payloads.entries()) {
    const commitIndex = Math.min(at + 1, committed) as LogIndex;
    await session.persist({ entries: [entryOf(at + 1, 4, payload)], commitIndex });
  }
  await session.opened.close();
}

function withSurvivor(use: (dataDir: string) => Promise<void>, payloads = puts, committed = 1) {
  return withDirectory(new Map(), async (dataDir) => {
    await follow(dataDir, payloads, committed);
    await use(dataDir);
  });
}

function started(dataDir: string) {
  return withNode(dataDir, async ({ store, driver }) => ({
    keys: store.scanPrefix(new Uint8Array(0)).entries.map(({ key }) => `${Buffer.from(key)}`),
    revision: store.revision,
    members: driver.status().configuration.members,
    clusterId: driver.identity.clusterId,
  }));
}

describe("rescueDirectory", () => {
  it("makes a new cluster of one with every entry, even those not known to be committed", () =>
    withSurvivor(
      async (dataDir) => {
        const before = imageOf(dataDir);
        const done = await rescueDirectory(dataDir);
        expect(done).toMatchObject({ last: { index: 4, term: 4 }, unconfirmedEntries: 3 });
        const node = await started(dataDir);
        expect(node).toMatchObject({ keys: ["a", "b", "c"], members: [members[1]] });
        expect(node.revision).toBeGreaterThanOrEqual(3 + RESTORED_REVISION_GAP);
        expect(node.clusterId).not.toBe(identity.clusterId);
        const kept = imageOf(join(dataDir, done.kind === "rescued" ? done.keptIn : ""));
        expect(kept).toEqual(new Map([...before].filter(([path]) => !path.startsWith("."))));
        expect(await rescueDirectory(dataDir)).toMatchObject({ kind: "unchanged" });
      },
      [...puts, removal(2)],
    ));

  it("keeps leases, sessions and their keys", () => {
    const slab = new Slab();
    const [key, value] = [Buffer.from("held"), Buffer.from("")];
    const commands = [
      encodeKvWrite(slab, { kind: "leaseGrant", id: 7, ttlMs: 3_600_000, session: true }),
      encodeKvWrite(slab, { kind: "put", key, value, ttlMs: 0, lease: 7 }),
    ];
    return withSurvivor(
      async (dataDir) => {
        await rescueDirectory(dataDir);
        expect((await started(dataDir)).keys).toEqual(["held"]);
      },
      commands.map((command) => ({ kind: "command", command: appendStamp(slab, command, 1) })),
    );
  });

  it("refuses a member without entries", () =>
    withSurvivor(async (dataDir) => {
      const refused = rescueDirectory(dataDir, { acceptDataLoss: true });
      await expect(refused).rejects.toThrow("rescue a member that has the data");
    }, []));

  it("needs consent for a member that has lost entries", () =>
    withSurvivor(async (dataDir) => {
      const { file, offset } = batchWith(dataDir, "value of b");
      writeFileSync(file, readFileSync(file).fill(7, offset + 70, offset + 80));
      const before = imageOf(dataDir);
      await expect(rescueDirectory(dataDir)).rejects.toThrow(/up to entry 1.*accept-data-loss/);
      expect(imageOf(dataDir)).toEqual(before);
      await rescueDirectory(dataDir, { acceptDataLoss: true });
      expect((await started(dataDir)).keys).toEqual(["a"]);
    }));

  it("needs consent for a member that was removed", () =>
    withSurvivor(
      async (dataDir) => {
        await expect(rescueDirectory(dataDir)).rejects.toThrow(/removed.*accept-data-loss/);
        await rescueDirectory(dataDir, { acceptDataLoss: true });
        expect((await started(dataDir)).keys).toEqual(["a", "b", "c"]);
      },
      [...puts, removal(2)],
      4,
    ));
});

describe("rescueOnce", () => {
  const order = (dataDir: string): string => join(dataDir, ".force-new-cluster");

  it("spares a member that had the order when it was empty, until a start without it", () =>
    withDirectory(new Map(), async (dataDir) => {
      expect(await rescueOnce(dataDir, false)).toBeUndefined();
      await follow(dataDir, puts);
      expect(await rescueOnce(dataDir, true)).toBeUndefined();
      await forgetRescueOrder(dataDir);
      expect(await rescueOnce(dataDir, true)).toMatchObject({ kind: "rescued" });
      expect(await rescueOnce(dataDir, true)).toBeUndefined();
    }));

  it("carries out an order that a crash has interrupted, but only in the old cluster", () =>
    withSurvivor(async (dataDir) => {
      write(order(dataDir), "0".repeat(32));
      expect(await rescueOnce(dataDir, true)).toMatchObject({ kind: "unchanged" });
      write(order(dataDir), identity.clusterId);
      expect(await rescueOnce(dataDir, true)).toMatchObject({ kind: "rescued" });
    }));
});
