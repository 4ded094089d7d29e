import { describe, expect, it } from "vitest";
import type { NodeId } from "../../../../base/ids.ts";
import type { MembershipChange } from "../../../../raft/entry.ts";
import type { RecoveryProgress } from "../../../../raft/ports/storage-engine.ts";
import { KvStateMachine } from "../../../../store/kv/kv-state-machine.ts";
import { recover } from "../recovery/recovery.ts";
import type { ManualStorage } from "../testing/manual-storage.ts";
import { follow, type PromiseState, resolved } from "../testing/outcome.ts";
import { fill } from "../testing/snapshot-state.ts";
import { startLeader } from "../testing/start-kv-node.ts";
import type { VirtualClock } from "../testing/virtual-clock.ts";

const addFour: MembershipChange = {
  kind: "addNode",
  nodeId: 4 as NodeId,
  address: "d:4",
  status: "readOnly",
};

/** Creates a disk with a snapshot that includes node 4, followed by 21 log entries. */
async function diskWithSnapshot() {
  const leader = await startLeader({ options: { logTailBytes: 0 } });
  const { clock, storage, node } = leader;
  await fill(leader, 50);
  await resolved(clock, node.driver.changeMembership(addFour));
  await resolved(clock, node.driver.saveSnapshot());
  await clock.advance(10);
  await fill(leader, 20, 20, "behind");
  await fill(leader, 1, 20, "last");
  storage.crash();
  return { clock, storage, label: storage.snapshots.newest };
}

/** Runs recovery once without changing the disk. */
async function recovering(storage: ManualStorage, clock: VirtualClock, store: KvStateMachine) {
  const opened = await storage.open({
    createIdentity: () => {
      throw new Error("the storage is new");
    },
  });
  const progress: RecoveryProgress[] = [];
  const recovered = recover({
    storage: opened,
    stateMachine: store,
    clock,
    onProgress: (step) => progress.push(step),
  });
  const standing = follow(recovered);
  await clock.advanceUntil(() => standing().kind !== "pending");
  const { handles } = storage.snapshots;
  storage.crash();
  return { standing: standing(), progress, handles };
}

/** Unwraps the result of a recovery that must have succeeded. */
function value<T>(standing: PromiseState<T>): T {
  if (standing.kind !== "resolved")
    throw new Error(`expected a result, but the call is ${standing.kind}`);
  return standing.value;
}

describe("recovery from a snapshot", () => {
  it("loads the snapshot, replays the later entries and reports progress", async () => {
    const { clock, storage, label } = await diskWithSnapshot();
    const store = new KvStateMachine();
    const { standing, progress, handles } = await recovering(storage, clock, store);
    const recovered = value(standing);
    const index = label?.lastIncluded.index ?? 0;
    expect(recovered.base).toEqual(label?.lastIncluded);
    expect(recovered.appliedIndex).toBeGreaterThan(index);
    expect(recovered.replayed.entries).toBe(recovered.appliedIndex - index);
    expect(recovered.replayed.bytes).toBeGreaterThan(20 * 20);
    expect(progress.map(({ phase }) => phase)).toEqual(["snapshot", "replay"]);
    expect(progress[0]).toMatchObject({ done: label?.bytes, total: label?.bytes, unit: "bytes" });
    expect(handles).toBe(0);
  });

  it("restores the configuration and notifies the state machine", async () => {
    const { clock, storage } = await diskWithSnapshot();
    const store = new KvStateMachine();
    const told: (readonly number[])[] = [];
    const configured = ({ members }: { readonly members: readonly { id: number }[] }): number =>
      told.push(members.map(({ id }) => id));
    Object.assign(store, { configured });
    const { standing } = await recovering(storage, clock, store);
    const { configuration } = value(standing);
    expect(configuration.members.map(({ id }) => id)).toEqual([1, 4]);
    expect(configuration.logId.index).toBe(52);
    expect(told).toEqual([[1, 4]]);
  });

  it("does not touch a persistent state machine that is ahead of the snapshot", async () => {
    const { clock, storage, label } = await diskWithSnapshot();
    const ahead = new KvStateMachine();
    value((await recovering(storage, clock, ahead)).standing);
    expect(ahead.lastApplied).toBeGreaterThan(label?.lastIncluded.index ?? 0);
    Object.assign(ahead, { restore: undefined });
    const before = ahead.stateHash();
    const { standing } = await recovering(storage, clock, ahead);
    expect(value(standing).configuration.members).toHaveLength(2);
    expect(ahead.stateHash()).toBe(before);
  });

  it("rejects a state machine that cannot restore the snapshot", async () => {
    const { clock, storage } = await diskWithSnapshot();
    const store = new KvStateMachine();
    Object.assign(store, { restore: undefined });
    const { standing } = await recovering(storage, clock, store);
    expect(standing).toMatchObject({ kind: "rejected", code: "INVALID_REQUEST" });
  });

  it("rejects a corrupt snapshot", async () => {
    const { clock, storage } = await diskWithSnapshot();
    const { bytes } = storage.snapshots.disk.complete.at(-1) ?? {};
    if (bytes === undefined) throw new Error("no snapshot");
    for (const at of [0, 40, bytes.length >> 1, bytes.length - 1]) {
      bytes[at] = (bytes[at] ?? 0) ^ 1;
      const { standing, handles } = await recovering(storage, clock, new KvStateMachine());
      expect(standing).toMatchObject({ kind: "rejected" });
      expect(handles).toBe(0);
      bytes[at] = (bytes[at] ?? 0) ^ 1;
    }
    value((await recovering(storage, clock, new KvStateMachine())).standing);
  });

  it("rejects a purged log that no snapshot covers", async () => {
    const { clock, storage } = await diskWithSnapshot();
    storage.snapshots.disk.complete.length = 0;
    const { standing } = await recovering(storage, clock, new KvStateMachine());
    expect(standing).toMatchObject({ kind: "rejected", code: "DATA_CORRUPTION" });
  });

  it("stops early when startup is aborted", async () => {
    const { clock, storage } = await diskWithSnapshot();
    const opened = await storage.open({ createIdentity: () => Promise.reject(new Error("new")) });
    const ending = new AbortController();
    const standing = follow(
      recover({
        storage: opened,
        stateMachine: new KvStateMachine(),
        clock,
        signal: ending.signal,
      }),
    );
    ending.abort(new Error("startup aborted"));
    await clock.advance(1_000);
    expect(standing()).toMatchObject({ kind: "threw", reason: { message: "startup aborted" } });
    expect(storage.snapshots.handles).toBe(0);
  });
});
