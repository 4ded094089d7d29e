import * as fc from "fast-check";
import { beforeEach, describe, expect, it, vi } from "vitest";
import { EngineError } from "../../src/base/errors.ts";
import { type Counter, counter } from "../../src/coordination/index.ts";
import { decodeWriteCommand } from "../../src/wire/codec/write-command-decoder.ts";
import { repeats } from "../../tools/checks/thorough.ts";
import { type BedClient, follow, StoreBed } from "./bed/index.ts";

let bed: StoreBed;
let a: BedClient;
let b: BedClient;
beforeEach(() => {
  bed = new StoreBed();
  [a, b] = [bed.client(), bed.client()];
});

const key = "_coordination/counter/n/value";

/** Makes the store refuse additions, as a leader of 0.6.0 may. Returns the undo. */
function refuseAdditions(): () => void {
  const apply = bed.apply.bind(bed);
  const spy = vi.spyOn(bed, "apply").mockImplementation((bytes) => {
    if (decodeWriteCommand(bytes).kind !== "add") return apply(bytes);
    throw new EngineError("VERSION_MISMATCH", "this operation needs feature level 12");
  });
  return () => spy.mockRestore();
}

async function run<T>(promise: Promise<T>): Promise<T> {
  const followed = follow(promise);
  await bed.clock.advanceUntil(() => followed.isSettled);
  return await promise;
}

it.each([true, false])(
  "rejects every addition of a failed batch, with writesExactlyOnce %s",
  async (isOnce) => {
    a.writesExactlyOnce = isOnce;
    // Only a client that keeps its writes in order lets a burst share one.
    Object.assign(a, { writeOrder: { beforeNextWrite: () => undefined } });
    const apply = bed.apply.bind(bed);
    vi.spyOn(bed, "apply").mockImplementation((bytes) => {
      if (decodeWriteCommand(bytes).kind !== "add") return apply(bytes);
      throw new EngineError("PERMISSION_DENIED", "no write permission");
    });
    const visits = counter(a, "n");
    const codes: unknown[] = [];
    for (const by of [1, 2, 3, 4]) visits.add(by).catch(({ code }) => codes.push(code));
    await bed.clock.advance(1_000);
    expect(codes).toEqual(Array(4).fill("PERMISSION_DENIED"));
  },
);

describe("counter on a client that writes exactly once", () => {
  beforeEach(() => {
    a.writesExactlyOnce = true;
  });

  it("sends each addition as one write, in order with the client's other writes", async () => {
    const one = counter(a, "n");
    const results = await run(Promise.all([one.add(2), a.put(key, "10"), one.add(-3)]));
    expect([results[0], results[2], a.calls]).toEqual([2, 7, ["add", "put", "add"]]);
  });

  it("uses compare-and-swap after a refusal, on the same stored value", async () => {
    const one = counter(a, "n");
    await run(one.add());
    const accept = refuseAdditions();
    expect(await run(Promise.all([one.add(), one.add()]))).toEqual([2, 3]);
    accept();
    expect([await run(one.add()), a.calls.at(-1)]).toEqual([4, "add"]);
  });

  it("adds in the store if compare-and-swap keeps losing to the additions of others", async () => {
    const one = counter(a, "n");
    const spy = vi.spyOn(bed, "apply");
    await run(one.add());
    const [addition] = spy.mock.lastCall!.map((bytes) => bytes.slice());
    spy.mockRestore();
    const accept = refuseAdditions();
    await run(one.add());
    accept();
    const apply = bed.apply.bind(bed);
    vi.spyOn(bed, "apply").mockImplementation((bytes) => {
      apply(addition!);
      return apply(bytes);
    });
    const added = await run(one.add());
    expect([a.calls.at(-2), a.calls.at(-1)]).toEqual(["txn", "add"]);
    expect(added).toBe(await run(one.get()));
  });

  it("waits for its additions when it closes, but not for a store that is gone", async () => {
    const [one, other] = [counter(a, "n"), counter(a, "n")];
    const added = follow(one.add());
    await run(one.close());
    expect(added.value).toBe(1);
    a.cut();
    const lost = follow(other.add());
    await run(other.close());
    await bed.clock.advance(0);
    expect(lost.error).toMatchObject({ code: "OUTCOME_UNKNOWN" });
  });
});

describe.each(["add", "txn"])("counter that writes with %s", (write) => {
  beforeEach(() => {
    if (write === "txn") refuseAdditions();
  });

  it("keeps the expiry of its first addition, and then starts again", async () => {
    const [one, other] = [counter(a, "n"), counter(b, "n")];
    await run(one.add(1, { ttlMs: 3_000 }));
    await bed.clock.advance(2_000);
    expect([await run(other.add(1, { ttlMs: 3_000 })), await run(one.add())]).toEqual([2, 3]);
    await bed.clock.advance(2_000);
    expect([await run(one.get()), await run(one.add())]).toEqual([0, 1]);
  });

  it("gives a new counter an expiry time", async () => {
    const expiresAt = new Date(2e12);
    await run(counter(a, "n").add(1, { expiresAt }));
    expect(bed.machine.nextWallDeadlineMs).toBe(2e12);
  });

  it.each([{ ttlMs: 0 }, { expiresAt: 60_000 }, { ttlMs: 1, expiresAt: 2e12 }])(
    "refuses the options %j",
    async (options) => {
      const added = counter(a, "n").add(1, options);
      await expect(added).rejects.toMatchObject({ code: "INVALID_REQUEST" });
    },
  );

  it("closes a session that it has not used for its TTL", async () => {
    await run(counter(a, "n").add());
    await bed.clock.advance(30_100);
    expect(bed.machine.leaseCount).toBe(0);
  });

  it("gives each addition from several processes a unique result", async () => {
    const counters = [counter(a, "n"), counter(b, "n")];
    const added = counters.flatMap((one) => [1, 2, 3].map(() => follow(one.add())));
    await bed.clock.advance(200);
    const values = added.map(({ value }) => value!).sort((x, y) => x - y);
    expect(values).toEqual([1, 2, 3, 4, 5, 6]);
    const read = follow(counters[0]!.get());
    await bed.clock.advance(20);
    expect(read.value).toBe(6);
  });

  it("batches concurrent additions into one write", async () => {
    const one = counter(a, "n");
    const added = [5, -2, 0].map((by) => follow(one.add(by)));
    await bed.clock.advance(20);
    expect(added.map(({ value }) => value)).toEqual([5, 3, 3]);
    expect(a.calls.filter((kind) => kind === write)).toHaveLength(1);
  });

  it("applies a retried addition exactly once", async () => {
    const one = counter(a, "n");
    const first = follow(one.add());
    await bed.clock.advance(20);
    let losses = 0;
    a.fate = (kind) => {
      const isLost = kind === write && losses++ === 0;
      return isLost ? { thereMs: 1, backMs: undefined } : { thereMs: 1, backMs: 1 };
    };
    const second = follow(one.add());
    await bed.clock.advance(20_000);
    expect([first.value, second.value, losses > 1]).toEqual([1, 2, true]);
  });

  it("rejects only the additions that are fractional or would overflow", async () => {
    const one = counter(a, "n");
    await expect(one.add(0.5)).rejects.toMatchObject({ code: "INVALID_REQUEST" });
    const [large, beyond, small] = [Number.MAX_SAFE_INTEGER, 1, -1].map((by) =>
      follow(one.add(by)),
    );
    await bed.clock.advance(50);
    expect(large!.value).toBe(Number.MAX_SAFE_INTEGER);
    expect(beyond!.error).toMatchObject({ code: "INVALID_REQUEST", outcome: "rejected" });
    expect(small!.value).toBe(Number.MAX_SAFE_INTEGER - 1);
  });

  it("reports a key that does not hold an integer", async () => {
    const written = follow(a.put(key, "many"));
    await bed.clock.advance(20);
    expect(written.isSettled).toBe(true);
    const [read, added] = [follow(counter(a, "n").get()), follow(counter(a, "n").add())];
    await bed.clock.advance(50);
    for (const { error } of [read, added]) {
      expect(error).toMatchObject({ code: "INVALID_REQUEST" });
      expect(String(error)).toContain('holds "many", which is not an integer');
    }
  });

  it("opens a new session after its session expires", async () => {
    const one = counter(a, "n");
    const first = follow(one.add());
    await bed.clock.advance(20);
    a.cut();
    await bed.clock.advance(60_000);
    a.heal();
    await bed.clock.advance(60_000);
    const second = follow(one.add());
    await bed.clock.advance(60_000);
    const third = follow(one.add());
    await bed.clock.advance(1_000);
    expect(first.value).toBe(1);
    // The first addition after the expiry may report an unknown outcome, in which case it was not
    // applied.
    expect([third.value, second.value ?? "unknown"]).toEqual(
      second.value === undefined ? [2, "unknown"] : [3, 2],
    );
  });

  it("repeats an addition that a revoked session refused", async () => {
    const one = counter(a, "n");
    follow(one.add());
    await bed.clock.advance(20);
    follow(b.leases().then(([id]) => b.execute({ kind: "leaseRevoke", id: id! })));
    await bed.clock.advance(20);
    const second = follow(one.add());
    await bed.clock.advance(100);
    expect(second.value).toBe(2);
  });

  it("reports an addition as refused if no response to its session's grant arrives", async () => {
    a.fate = () => ({ thereMs: 1, backMs: undefined });
    const added = follow(counter(a, "n").add());
    await bed.clock.advance(120_000);
    expect(added.error).toMatchObject({ code: "CLUSTER_UNAVAILABLE", outcome: "rejected" });
  });

  it("rejects additions beyond the queue limit and applies the queued ones", async () => {
    const one = counter(a, "n");
    const added = Array.from({ length: 10_000 }, () => one.add());
    await expect(one.add()).rejects.toMatchObject({ code: "RATE_LIMITED", outcome: "rejected" });
    const all = follow(Promise.all(added));
    await bed.clock.advance(100);
    expect(all.value?.at(-1)).toBe(10_000);
  });

  it("revokes its session on close and rejects further additions", async () => {
    const one = counter(a, "n");
    const added = follow(one.add());
    const closed = follow(one.close());
    await bed.clock.advance(100);
    expect([added.value, closed.isSettled]).toEqual([1, true]);
    await expect(one.add()).rejects.toMatchObject({ code: "CLOSED" });
    expect(a.calls.at(-1)).toBe("leaseRevoke");
  });

  it("counts each addition exactly once despite delayed and lost messages", async () => {
    const fate = fc.record({
      thereMs: fc.oneof(fc.integer({ min: 0, max: 40 }), fc.constant(undefined)),
      backMs: fc.oneof(fc.integer({ min: 0, max: 40 }), fc.constant(undefined)),
    });
    await fc.assert(
      fc.property(fc.array(fate, { maxLength: 12 }), async (fates) => {
        bed = new StoreBed();
        if (write === "txn") refuseAdditions();
        const clients = [bed.client(), bed.client()];
        const counters: Counter[] = clients.map((client) => {
          client.fate = () => fates.shift() ?? { thereMs: 1, backMs: 1 };
          return counter(client, "n");
        });
        const added = counters.flatMap((one) => [1, 1].map((by) => follow(one.add(by))));
        await bed.clock.advance(400_000);
        expect(added.every(({ isSettled }) => isSettled)).toBe(true);
        const sure = added.flatMap(({ value }) => (value === undefined ? [] : [value]));
        const unsure = added.filter(({ error }) => {
          return (error as { outcome?: string } | undefined)?.outcome === "unknown";
        });
        expect(new Set(sure).size).toBe(sure.length);
        const read = follow(counters[0]!.get());
        await bed.clock.advance(100);
        expect(read.value).toBeGreaterThanOrEqual(sure.length);
        expect(read.value).toBeLessThanOrEqual(sure.length + unsure.length);
      }),
      { numRuns: repeats(60) },
    );
  });
});
