import * as fc from "fast-check";
import { beforeEach, describe, expect, it } from "vitest";
import { type ScheduledRun, schedule, tryLock } from "../../src/coordination/index.ts";
import { repeats } from "../../tools/checks/thorough.ts";
import { type BedClient, follow, StoreBed } from "./bed/index.ts";

let bed: StoreBed;
let clients: BedClient[];
/** Runs started and finished, by client and by minute of the test. */
let begun: { client: number; slot: number; token: number; late: boolean }[];
let ended: number[];
let startMs: number;
beforeEach(() => fresh());

function fresh(): void {
  bed = new StoreBed();
  clients = [bed.client(), bed.client(), bed.client()];
  begun = [];
  ended = [];
  startMs = Math.floor(bed.clock.wallMs() / minute) * minute;
}

const minute = 60_000;
const day = 24 * 60 * minute;

/** Schedules a job every minute. Each run takes `workMs` on its process's clock. */
function start(client: BedClient, options = {}, workMs = 1_000) {
  const work = async ({ at, token, isLate, signal }: ScheduledRun) => {
    const slot = Math.round((at.getTime() - startMs) / minute);
    begun.push({ client: client.id, slot, token, late: isLate });
    await new Promise<void>((resolve) => {
      const timer = client.clock.setTimer(workMs, resolve);
      signal.addEventListener("abort", () => {
        timer.cancel();
        resolve();
      });
    });
    if (!signal.aborted) ended.push(slot);
  };
  return schedule(client, "job", "* * * * *", work, {
    ttlMs: 2_000,
    graceMs: 5_000,
    onMissed: () => undefined,
    ...options,
  });
}

/** Advances the clock to `ms` past the given minute of the test. */
const until = (slot: number, ms: number) =>
  bed.clock.advance(startMs + slot * minute + ms - bed.clock.wallMs());

describe("schedule", () => {
  it("runs each scheduled time once across the cluster, with increasing tokens", async () => {
    for (const client of clients) start(client);
    await bed.clock.advance(5 * minute + 30_000);
    expect(begun.map(({ slot, late }) => [slot, late])).toEqual(
      [1, 2, 3, 4, 5].map((slot) => [slot, false]),
    );
    expect(ended).toEqual([1, 2, 3, 4, 5]);
    const tokens = begun.map(({ token }) => token);
    expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
  });

  it('continues with the next occurrence after a process dies mid-run, with missed: "skip"', async () => {
    for (const client of clients) start(client, {}, 20_000);
    await until(2, 5_000);
    const runner = clients.find(({ id }) => id === begun.at(-1)!.client)!;
    runner.cut();
    runner.stop();
    await until(4, 30_000);
    expect(begun.map(({ slot }) => slot)).toEqual([1, 2, 3, 4]);
    expect(ended).toEqual([1, 3, 4]);
  });

  it('restarts an unfinished run until it finishes, with missed: "run"', async () => {
    for (const client of clients) start(client, { missed: "run" }, 20_000);
    await until(2, 5_000);
    const runner = clients.find(({ id }) => id === begun.at(-1)!.client)!;
    const slot = begun.at(-1)!.slot;
    runner.cut();
    runner.stop();
    await bed.clock.advance(40_000);
    expect(begun.at(-1)).toMatchObject({ slot, late: true });
    expect(begun.at(-1)!.client).not.toBe(runner.id);
    expect(ended.filter((one) => one === slot)).toHaveLength(1);
  });

  it("aborts a run whose lease was lost before another process can start it, and ignores its completion", async () => {
    start(clients[0]!, { missed: "run" }, 40_000);
    await until(1, 5_000);
    start(clients[1]!, { missed: "run" }, 1_000);
    clients[0]!.cut();
    await bed.clock.advance(4_000);
    expect(begun.map(({ client, slot }) => [client, slot])).toEqual([
      [1, 1],
      [2, 1],
    ]);
    expect(ended).toEqual([1]);
    clients[0]!.heal();
    await until(1, 55_000);
    expect([begun.length, ended]).toEqual([2, [1]]);
  });

  it("aborts a run whose key an operator has deleted", async () => {
    start(clients[0]!, {}, 10_000);
    await until(1, 5_000);
    const deleted = follow(clients[1]!.delete("_coordination/schedule/job/run"));
    await until(1, 20_000);
    expect([deleted.value, begun.length, ended]).toEqual([true, 1, []]);
  });

  it("rejects a claim on an occurrence that another process has already run", async () => {
    start(clients[0]!);
    start(clients[1]!);
    await until(0, 59_000);
    clients[1]!.fate = (kind) => ({ thereMs: kind === "txn" ? 4_000 : 1, backMs: 1 });
    await until(1, 30_000);
    expect(begun.map(({ client }) => client)).toEqual([1]);
  });

  it("does not start a run whose claim was confirmed after the lease expired", async () => {
    start(clients[0]!);
    await until(0, 59_000);
    clients[0]!.fate = (kind) => {
      if (kind === "txn") return { thereMs: 1, backMs: 3_000 };
      return { thereMs: kind === "leaseGrant" ? 1 : undefined, backMs: 1 };
    };
    await until(1, 10_000);
    expect(begun).toEqual([]);
  });

  it("does not let the late completion of an aborted run end another process's run", async () => {
    start(clients[0]!, { missed: "run" }, 2_000);
    await until(1, 1_000);
    clients[0]!.fate = (kind) => ({ thereMs: kind === "txn" ? 6_000 : undefined, backMs: 1 });
    start(clients[1]!, { missed: "run" }, 20_000);
    await until(1, 15_000);
    expect(begun.map(({ client }) => client)).toEqual([1, 2]);
    expect(bed.keys()).toContain("_coordination/schedule/job/run");
  });

  it("uses two transactions per run", async () => {
    start(clients[0]!);
    await until(3, 30_000);
    const txns = clients[0]!.calls.filter((kind) => kind === "txn");
    expect([begun.length, txns.length]).toEqual([3, 1 + 2 * 3]);
  });

  it("runs only the latest missed occurrence, or skips them all", async () => {
    for (const missed of ["run", "skip"] as const) {
      fresh();
      const before = start(clients[0]!, { missed });
      await bed.clock.advance(1_000);
      void before.close();
      await bed.clock.advance(5 * minute);
      start(clients[1]!, { missed });
      await bed.clock.advance(30_000);
      const slots = begun.map(({ slot, late }) => [slot, late]);
      const latest = Math.floor((bed.clock.wallMs() - startMs) / minute);
      expect(slots).toEqual(missed === "run" ? [[latest, true]] : []);
    }
  });

  it("reports errors from the work and continues", async () => {
    const errors: unknown[] = [];
    const work = () => {
      throw new Error("no");
    };
    schedule(clients[0]!, "job", "* * * * *", work, { onError: (error) => errors.push(error) });
    await bed.clock.advance(3 * minute);
    expect(errors.map(String)).toEqual(["Error: no", "Error: no", "Error: no"]);
  });

  it("runs each occurrence once while one machine's clock is temporarily a day ahead", async () => {
    for (const client of clients) start(client);
    await until(2, 30_000);
    clients[0]!.clock.aheadMs = day;
    await until(5, 30_000);
    clients[0]!.clock.aheadMs = 0;
    await until(9, 30_000);
    const slots = begun.map(({ slot }) => slot).sort((a, b) => a - b);
    const tomorrow = day / minute;
    expect(slots.filter((slot) => slot < tomorrow)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9]);
    expect(new Set(slots).size).toBe(slots.length);
  });

  it.each(["run", "skip"])(
    "continues after the only process's clock was temporarily ahead, with missed: %s",
    async (missed) => {
      clients[0]!.clock.aheadMs = day;
      const first = start(clients[0]!, { missed });
      await until(2, 30_000);
      void first.close();
      await bed.clock.advance(1_000);
      begun = [];
      start(clients[1]!, { missed });
      await until(7, 30_000);
      // The new process waits for a while, because its own clock could be the slow one.
      expect(begun.map(({ slot }) => slot)).toEqual(
        missed === "run" ? [3, 4, 5, 6, 7] : [4, 5, 6, 7],
      );
    },
  );

  it("leaves the runs to other processes when its clock is far behind", async () => {
    for (const client of clients) start(client);
    clients[2]!.clock.aheadMs = -day;
    await until(6, 30_000);
    expect(begun.map(({ slot }) => slot)).toEqual([1, 2, 3, 4, 5, 6]);
  });

  it("does not run occurrences that predate a change to the cron expression", async () => {
    const slots: number[] = [];
    const work = ({ at }: ScheduledRun) => void slots.push((at.getTime() - startMs) / minute);
    const options = { missed: "run", ttlMs: 2_000 } as const;
    const hour = new Date(startMs).getUTCHours();
    const before = schedule(clients[0]!, "job", `0 ${(hour + 12) % 24} * * *`, work, options);
    await until(10, 0);
    void before.close();
    await until(11, 30_000);
    for (const client of clients) schedule(client, "job", "* * * * *", work, options);
    await until(13, 30_000);
    expect(slots).toEqual([12, 13]);
  });

  it("runs an occurrence that was missed after a change to the cron expression", async () => {
    const before = schedule(clients[0]!, "job", "0 0 1 1 *", () => undefined);
    await until(1, 0);
    void before.close();
    const first = start(clients[0]!, { missed: "run" });
    await until(1, 30_000);
    void first.close();
    await until(5, 30_000);
    start(clients[1]!, { missed: "run" });
    await until(5, 50_000);
    expect(begun.map(({ slot, late }) => [slot, late])).toEqual([[5, true]]);
  });

  it("reports a run that never finishes, and continues", async () => {
    const told: string[] = [];
    const options = {
      timeoutMs: 90_000,
      graceMs: 5_000,
      onError: (e: unknown) => told.push(`${e}`),
    };
    const slots: number[] = [];
    const work = ({ at }: ScheduledRun) => {
      slots.push((at.getTime() - startMs) / minute);
      return slots.length === 1 ? new Promise(() => undefined) : undefined;
    };
    for (const client of clients) schedule(client, "job", "* * * * *", work, options);
    await until(4, 30_000);
    expect(slots).toEqual([1, 3, 4]);
    expect(
      told.map((line) => /still running|took longer|did not stop|skipped/.exec(line)?.[0]),
    ).toEqual(["still running", "took longer", "did not stop", "skipped"]);
  });

  it("reports a skipped occurrence once across the cluster", async () => {
    const missed: [number, Date][] = [];
    const before = start(clients[0]!);
    await until(0, 30_000);
    void before.close();
    await until(3, 30_000);
    for (const client of clients) {
      start(client, { onMissed: (at: Date) => missed.push([client.id, at]) });
    }
    await until(3, 50_000);
    expect(missed.map(([, at]) => (at.getTime() - startMs) / minute)).toEqual([3]);
  });

  it("emits a warning with the schedule's name at most once a minute when there is no onError", async () => {
    const warnings: string[] = [];
    const onWarning = ({ message }: Error): void => void warnings.push(message);
    process.on("warning", onWarning);
    const work = () => {
      throw new Error("no such table");
    };
    schedule(clients[0]!, "clean up", "*/10 * * * * *", work);
    await until(2, 55_000);
    await new Promise((resolve) => setImmediate(resolve));
    process.off("warning", onWarning);
    expect(warnings.length).toBe(3);
    expect(warnings[0]).toMatch(
      /^schedule "clean up": the run for .* failed: Error: no such table$/,
    );
    expect(warnings[1]).toMatch(/[56] more since/);
  });

  it("survives callbacks that throw", async () => {
    const onError = () => {
      throw new Error("the callback");
    };
    const work = () => {
      begun.push({ client: 0, slot: 0, token: 0, late: false });
      throw new Error("no");
    };
    const job = schedule(clients[0]!, "job", "* * * * *", work, { onError });
    await until(3, 30_000);
    expect([begun.length, job.ended.aborted]).toEqual([3, false]);
  });

  it("closes within two seconds when no node responds", async () => {
    const job = start(clients[0]!, { ttlMs: 10_000 }, 30_000);
    const lock = follow(tryLock(clients[0]!, "x"));
    await until(1, 1_000);
    clients[0]!.cut();
    const closed = follow(job.close());
    await bed.clock.advance(1_600);
    expect([begun.length, closed.isSettled]).toEqual([1, true]);
    // A lock that shares the lease must not keep the run key alive.
    clients[0]!.heal();
    await bed.clock.advance(5_000);
    expect(bed.keys("_coordination/schedule/job/run")).toEqual([]);
    expect(lock.value?.isHeld).toBe(true);
  });

  it("aborts the current run on close and leaves only the schedule's record in the store", async () => {
    const job = start(clients[0]!, {}, 30_000);
    await bed.clock.advance(minute);
    expect(begun).toHaveLength(1);
    let closed = false;
    void job.close().then(() => {
      closed = true;
    });
    await bed.clock.advance(1_000);
    expect([closed, ended, bed.keys()]).toEqual([true, [], ["_coordination/schedule/job/record"]]);
    await bed.clock.advance(5 * minute);
    expect(begun).toHaveLength(1);
  });

  it("rejects invalid arguments", () => {
    const none = () => undefined;
    expect(() => schedule(clients[0]!, "job", "every day", none)).toThrow("cron expression");
    expect(() => schedule(clients[0]!, "", "* * * * *", none)).toThrow("must be a string");
    const bad = { missed: "later" } as never;
    expect(() => schedule(clients[0]!, "job", "* * * * *", none, bad)).toThrow(
      'one of "run", "skip"',
    );
  });

  it('runs every occurrence in order with a unique token despite faults, with missed: "run"', async () => {
    const fault = fc.record({
      client: fc.nat({ max: 2 }),
      kind: fc.constantFrom("cut", "stop", "lose"),
      atMs: fc.integer({ min: 0, max: 6 * minute }),
      forMs: fc.integer({ min: 100, max: 20_000 }),
    });
    await fc.assert(
      fc.property(fc.array(fault, { maxLength: 10 }), async (faults) => {
        fresh();
        for (const client of clients) start(client, { missed: "run" });
        for (const { client: at, kind, atMs, forMs } of faults) {
          const client = clients[at]!;
          bed.clock.setTimer(atMs, () => {
            if (kind === "cut") client.cut();
            else if (kind === "stop") client.stop();
            else client.fate = () => ({ thereMs: 1, backMs: undefined });
          });
          bed.clock.setTimer(atMs + forMs, () => {
            if (kind === "cut") client.heal();
            else if (kind === "stop") client.resume();
            else client.fate = () => ({ thereMs: 1, backMs: 1 });
          });
        }
        await bed.clock.advance(8 * minute);
        const slots = [...new Set(begun.map(({ slot }) => slot))];
        // A process may fail to record that it finished, so two processes may both finish the same
        // run.
        expect(slots).toEqual([...slots].sort((a, b) => a - b));
        expect(slots.at(-1)! - slots[0]! + 1).toBe(slots.length);
        for (const slot of slots) expect(ended).toContain(slot);
        const tokens = begun.map(({ token }) => token);
        expect(new Set(tokens).size).toBe(tokens.length);
      }),
      { numRuns: repeats(40) },
    );
  });
});

describe("the schedules of one client", () => {
  const names = Array.from({ length: 30 }, (_, at) => `${at % 2 ? "mail" : "report"} ${at}`);

  it("share one watch, which ends with the last of them, and run once each", async () => {
    const runs: string[] = [];
    const jobs = [];
    for (const name of names) {
      for (const client of clients) {
        jobs.push(schedule(client, name, "* * * * *", () => void runs.push(name)));
      }
      await bed.clock.advance(10);
    }
    await until(2, 1_000);
    expect(runs.sort()).toEqual([...names, ...names].sort());
    expect(clients.map(({ watches }) => watches)).toEqual([1, 1, 1]);
    for (const job of jobs) void job.close();
    await bed.clock.advance(100);
    expect(clients.map(({ watches }) => watches)).toEqual([0, 0, 0]);
  });

  it("make no calls while idle", async () => {
    for (const name of names) schedule(clients[0]!, name, "0 0 1 1 *", () => undefined);
    await bed.clock.advance(1_000);
    const calls = clients[0]!.calls.length;
    await bed.clock.advance(10 * minute);
    expect(clients[0]!.calls.slice(calls)).toEqual([]);
  });

  it("continue after a lost claim whose result has the revision of an unrelated write", async () => {
    const winner = start(clients[0]!);
    start(clients[1]!);
    await until(0, 59_000);
    clients[1]!.fate = (kind) => ({ thereMs: kind === "txn" ? 4_000 : 1, backMs: 1 });
    await until(1, 2_000);
    void clients[2]!.put("unrelated", "");
    void winner.close();
    await until(1, 10_000);
    clients[1]!.fate = () => ({ thereMs: 1, backMs: 1 });
    await until(2, 1_000);
    expect(begun.map(({ client }) => client)).toEqual([1, 2]);
  });
});

describe("a run that is in progress when its schedule closes", () => {
  type Work = (signal: AbortSignal, pause: () => Promise<void>) => Promise<unknown>;
  const aborted = (signal: AbortSignal) =>
    new Promise((resolve) => signal.addEventListener("abort", resolve));
  const works: [string, Work, number][] = [
    ["ignores the signal", (_, pause) => pause(), 1],
    [
      "checked the signal only before the abort",
      async (signal, pause) => [signal.aborted, await pause()],
      1,
    ],
    ["sees the abort and returns", async (signal, pause) => [await pause(), signal.aborted], 2],
    ["waits on the signal", (signal, pause) => Promise.race([aborted(signal), pause()]), 2],
    [
      "waits on a derived signal",
      (signal, pause) => Promise.race([aborted(AbortSignal.any([signal])), pause()]),
      2,
    ],
    ["throws", (_, pause) => pause().then(() => Promise.reject(new Error("cut off"))), 2],
  ];

  it.each(works)("is repeated only if it may be unfinished: one that %s", async (_, work, runs) => {
    let count = 0;
    const open = (client: BedClient) => {
      const pause = () => new Promise<void>((resolve) => client.clock.setTimer(3_000, resolve));
      const counted = ({ signal }: ScheduledRun) => {
        count += 1;
        return work(signal, pause);
      };
      return schedule(client, "job", "0 * * * *", counted, { missed: "run" });
    };
    const old = open(clients[0]!);
    await bed.clock.advanceUntil(() => count === 1, 61 * minute);
    void old.close();
    await bed.clock.advance(5_000);
    open(clients[1]!);
    await bed.clock.advance(20_000);
    expect(count).toBe(runs);
  });
});
