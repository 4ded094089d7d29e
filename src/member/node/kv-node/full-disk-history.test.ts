import { describe, expect, it } from "vitest";
import { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { DiskReserve } from "../../../store/kv/room/disk-reserve.ts";
import { MemoryQuota, NO_QUOTA } from "../../../store/kv/room/memory-quota.ts";
import { put, utf8 } from "../driver/testing/commands.ts";
import { kv } from "../driver/testing/kv-commands.ts";
import { resolved } from "../driver/testing/outcome.ts";
import { startLeader } from "../driver/testing/start-kv-node.ts";

const sizeBytes = 2 ** 30;

/** Deletes a prefix that is ten times the history's limit, with this much free space left. */
async function afterPrefixDelete(freeBytes: number) {
  const reading = { freeBytes: sizeBytes, sizeBytes };
  const disk = new DiskReserve(() => reading);
  const room = new MemoryQuota(NO_QUOTA, disk);
  const store = new KvStateMachine({ room, historyBytesMax: 10_000 });
  const { clock, node } = await startLeader({ store });
  for (let at = 0; at < 10; at++)
    await resolved(clock, node.write(put(`k/${at}`, "v".repeat(10_000))));
  reading.freeBytes = freeBytes;
  disk.measure();
  const deletion = kv({ kind: "deleteRange", key: utf8("k/"), rangeEnd: utf8("k0") });
  await resolved(clock, node.write(deletion));
  await clock.advance(10_000);
  return store;
}

describe("The leader, after the deletion of a large prefix", () => {
  it("adds revisions on a full disk, so that the deleted values leave the history", async () => {
    const store = await afterPrefixDelete(1_000_000);
    expect(store.historyBytes).toBeLessThan(1_000);
    expect([store.keys, store.revision]).toEqual([0, 13]);
  });

  it("adds none while writes are accepted", async () => {
    expect((await afterPrefixDelete(sizeBytes)).revision).toBe(11);
  });
});
