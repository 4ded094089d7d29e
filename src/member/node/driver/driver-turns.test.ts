import { describe, expect, it } from "vitest";
import type { LogIndex } from "../../../base/ids.ts";
import { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import type { WriteOutcome } from "../../../store/kv/write-outcome.ts";
import { put, text, utf8 } from "./testing/commands.ts";
import { kv, watchEvents } from "./testing/kv-commands.ts";
import { ManualStorage } from "./testing/manual-storage.ts";
import { follow, outcomeOf, resolved } from "./testing/outcome.ts";
import { startCluster, startLeader } from "./testing/start-kv-node.ts";
import { VirtualClock } from "./testing/virtual-clock.ts";

describe("Driver", () => {
  it.each(["linearizable", "lease", "eventual"] as const)(
    "keeps leadership while a thousand expensive %s reads are queued",
    async (consistency) => {
      const { clock, leader } = await startCluster();
      const node = leader()?.node;
      if (node === undefined) throw new Error("no leader");
      const { term } = node.status();
      const served: number[] = [];
      const reads = Array.from({ length: 1_000 }, (_, at) => {
        const serve = (): void => {
          clock.stall(5);
          served.push(at);
        };
        return follow(node.driver.readInTurn(serve, { consistency, timeoutMs: 60_000 }));
      });
      await clock.advanceUntil(() => reads.every((read) => read().kind !== "pending"));
      expect(reads.every((read) => read().kind === "resolved")).toBe(true);
      expect(served).toEqual(reads.map((_, at) => at));
      expect(leader()?.node).toBe(node);
      expect(node.status().term).toBe(term);
      expect(node.driver.metrics().pendingReads).toBe(0);
    },
  );
});

/** A store in which each part of a large command takes 6 ms. */
class SlowStore extends KvStateMachine {
  parts = 0;
  readonly #clock: VirtualClock;

  constructor(clock: VirtualClock) {
    super();
    this.#clock = clock;
  }

  override apply(index: LogIndex, bytes: Uint8Array): WriteOutcome {
    if (this.appliesInParts) {
      this.#clock.stall(6);
      this.parts += 1;
    }
    return super.apply(index, bytes);
  }
}

const deleteAll = kv({ kind: "deleteRange", key: utf8("k/"), rangeEnd: utf8("k0") });

/** Starts a node that is halfway through deleting 3,000 keys. */
async function startDeleting() {
  const clock = new VirtualClock();
  const storage = new ManualStorage(clock);
  const store = new SlowStore(clock);
  const running = await startLeader({ clock, storage, store });
  const { node } = running;
  const writes = Array.from({ length: 3_000 }, (_, at) => node.write(put(`k/${at}`, "v")));
  await resolved(clock, Promise.all(writes));
  const { revision, lastApplied } = store;
  const events = watchEvents(running);
  store.appliesInParts = true;
  const deleted = follow(node.write(deleteAll));
  await clock.advanceUntil(() => store.parts === 4);
  return { ...running, storage, store, events, deleted, before: { revision, lastApplied } };
}

describe("Driver while a large command is partly applied", () => {
  it("delays reads and watch events, and reports the status as it was before the command", async () => {
    const { clock, node, store, events, deleted, before } = await startDeleting();
    const reads = (["linearizable", "lease", "eventual"] as const).map((consistency) =>
      follow(node.read([utf8("k/1")], { consistency })),
    );
    await clock.turn();
    expect([...reads.map((read) => outcomeOf(read())), outcomeOf(deleted())]).toEqual(
      Array(4).fill("pending"),
    );
    expect(node.status()).toMatchObject({ ...before, keys: 3_000 });
    expect(text(store.get(utf8("k/1")))).toBe("v");
    expect(events).toEqual([]);
    await clock.advanceUntil(() => reads.every((read) => outcomeOf(read()) !== "pending"));
    expect(reads.map((read) => read())).toEqual(
      Array(3).fill({ kind: "resolved", value: [undefined] }),
    );
    expect(outcomeOf(deleted())).toBe("resolved");
    expect(events.length).toBe(3_000);
    expect(new Set(events.map(({ revision }) => revision))).toEqual(new Set([before.revision + 1]));
  });

  it("snapshots the state as it was before the command", async () => {
    const { clock, node, before } = await startDeleting();
    const label = await resolved(clock, node.driver.saveSnapshot());
    expect(label.lastIncluded.index).toBe(before.lastApplied);
  });

  it("applies the whole command after a crash", async () => {
    const { clock, storage } = await startDeleting();
    storage.crash();
    const { store, node } = await startLeader({ clock, storage });
    expect(store.keys).toBe(0);
    expect(node.status().revision).toBe(3_001);
  });
});
