// @group long
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { repeats } from "../../../tools/checks/thorough.ts";
import { BackedUpStore } from "./testing/backed-up-store.ts";

const lease = fc.integer({ min: 1, max: 3 });
const valueBytes = fc.oneof({ weight: 30, arbitrary: fc.nat(300) }, fc.nat(3 << 20));
const fault = fc.constantFrom("list", "read", "write", "remove", "lose", undefined, undefined);
const step = fc.oneof(
  { weight: 8, arbitrary: fc.record({ put: fc.nat(5), valueBytes, lease: fc.nat(3) }) },
  { weight: 8, arbitrary: fc.record({ waitMs: fc.nat(4_000) }) },
  { weight: 4, arbitrary: fc.record({ renew: lease }) },
  { weight: 2, arbitrary: fc.record({ fault }) },
  fc.record({ grant: lease }),
  fc.record({ pieces: fc.nat(20) }),
  fc.constantFrom("expire", "compact", "role", "takeover", "purge"),
);
const settings = fc.record({
  backupLagMs: fc.constantFrom(1_000, 10_000),
  backupIntervalMs: fc.constantFrom(1_000, 20_000, 3_600_000),
  backupsKept: fc.nat(3),
});

type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

/** Drives a store, and remembers each revision's time and contents. */
class Model {
  readonly store: BackedUpStore;
  readonly history = new Map<number, { readonly atMs: number; readonly keys: string }>();

  constructor(store: BackedUpStore) {
    this.store = store;
    store.put();
    this.#note();
  }

  async run(one: Step): Promise<void> {
    const { store } = this;
    const { machine, target } = store;
    if (one === "expire") store.apply(machine.expiredAt(target.nowMs) ?? { kind: "time" });
    else if (one === "compact") store.apply({ kind: "compact", revision: machine.revision });
    else if (one === "role") store.addRole(`role${machine.lastApplied}`);
    else if (one === "takeover") store.start();
    else if (one === "purge") store.purge(machine.lastApplied - 1);
    else if ("put" in one)
      store.put(`k${one.put}`, Buffer.alloc(one.valueBytes, machine.revision), one.lease);
    else if ("renew" in one) store.apply({ kind: "leaseKeepAlive", id: one.renew });
    else if ("grant" in one)
      store.apply({ kind: "leaseGrant", id: one.grant, ttlMs: 5_000, session: false });
    else if ("fault" in one) target.fault = one.fault;
    else if ("waitMs" in one) await store.after(one.waitMs);
    else await this.#trickle(one.pieces);
    this.#note();
  }

  async #trickle(writes: number): Promise<void> {
    for (let count = 0; count < writes; count++) {
      this.store.put();
      this.#note();
      await this.store.after(5_000);
    }
  }

  #note(): void {
    const { machine, target } = this.store;
    if (this.history.has(machine.revision)) return;
    this.history.set(machine.revision, { atMs: target.nowMs, keys: keysOf(machine) });
  }
}

function keysOf(machine: BackedUpStore["machine"]): string {
  const keys: unknown[] = [];
  machine.view().walk((key, { from, to, memory, ...record }) => {
    return keys.push([key, to - from, new Uint8Array(memory)[to > from ? from : -1], record]) > 0;
  }, "");
  return JSON.stringify(keys);
}

it("restores a state that the store had, no older than the reported lag", async () => {
  const steps = fc.array(step, { minLength: 20, maxLength: 80 });
  const property = fc.property(settings, steps, fc.nat(), async (given, plan, pick) => {
    const model = new Model(new BackedUpStore(given));
    const { store, history } = model;
    const { target, machine } = store;
    await store.backUp();
    let savedUpToMs = 0;
    for (const one of plan) {
      await model.run(one);
      const { lagMs = Number.POSITIVE_INFINITY } = store.scheduler.report();
      savedUpToMs = Math.max(savedUpToMs, target.nowMs - lagMs);
    }
    target.fault = undefined;
    const crashed = await store.load();
    expect(keysOf(crashed.machine)).toBe(history.get(crashed.revision)?.keys);
    expect(history.get(crashed.revision + 1)?.atMs ?? savedUpToMs).toBeGreaterThanOrEqual(
      savedUpToMs,
    );

    await store.scheduler.close(60_000);
    await store.scheduler.finish();
    const stopped = await store.load();
    expect([keysOf(stopped.machine), stopped.machine.auth.revision]).toEqual([
      keysOf(machine),
      machine.auth.revision,
    ]);

    const oldest = target.revisions[0]!;
    const revision = oldest + (pick % (machine.revision - oldest + 1));
    store.lines.length = 0;
    const earlier = await store.load({ until: { kind: "revision", revision } });
    expect(keysOf(earlier.machine)).toBe(history.get(earlier.revision)?.keys);
    expect(earlier.revision).toBeLessThanOrEqual(revision);
    if (earlier.revision < revision) expect(store.lines.join()).toContain("has nothing between");
  });
  await fc.assert(property, { numRuns: repeats(100) });
}, 300_000);
