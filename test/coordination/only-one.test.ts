import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { onlyOne } from "../../src/coordination/index.ts";
import { type BedClient, follow, StoreBed } from "./bed/index.ts";

let bed: StoreBed;
let a: BedClient;
let b: BedClient;
let c: BedClient;
beforeEach(() => {
  bed = new StoreBed();
  [a, b, c] = [bed.client(), bed.client(), bed.client()];
});
afterEach(() => vi.restoreAllMocks());

/** Creates the same job in three processes and records which of them runs it. */
function jobs(withinMs = 30_000) {
  const runs: string[] = [];
  const errors: unknown[] = [];
  const options = { withinMs, onError: (error: unknown) => void errors.push(error) };
  const [runA, runB, runC] = [a, b, c].map((client, at) =>
    onlyOne(client, "x/ä", () => void runs.push("abc"[at]!), options),
  );
  return { runs, errors, runA: runA!, runB: runB!, runC: runC! };
}

describe("onlyOne", () => {
  it("runs each occurrence once, in the process whose clock is ahead", async () => {
    const { runs, runA, runB, runC } = jobs();
    for (let minute = 0; minute < 3; minute += 1) {
      // Process b's clock is ahead of the others.
      void runB();
      await bed.clock.advance(14_000);
      void runA();
      void runC();
      await bed.clock.advance(46_000);
    }
    expect(runs).toEqual(["b", "b", "b"]);
  });

  it("does not repeat the run of a process that died, and runs the next occurrence elsewhere", async () => {
    const { runs, runA, runB } = jobs();
    void runA();
    await bed.clock.advance(100);
    a.cut();
    void runB();
    await bed.clock.advance(60_000);
    void runB();
    await bed.clock.advance(100);
    expect(runs).toEqual(["a", "b"]);
  });

  it("forwards arguments, results and errors, and does not repeat a failed run", async () => {
    const sum = onlyOne(a, "x", (one: number, two: number) => one + two);
    const failing = onlyOne(a, "y", () => Promise.reject(new Error("no")));
    const next = onlyOne(b, "y", () => "run");
    const [summed, failed] = [follow(sum(3, 4)), follow(failing())];
    await bed.clock.advance(100);
    const left = follow(next());
    await bed.clock.advance(100);
    expect([summed.value, failed.error]).toEqual([7, new Error("no")]);
    expect(left).toMatchObject({ isSettled: true, value: undefined, error: undefined });
  });

  it("does not run in a process that reconnects after the first claim has expired", async () => {
    const { runs, errors, runA, runB } = jobs(10_000);
    b.cut();
    void runB();
    void runA();
    await bed.clock.advance(10_500);
    b.heal();
    await bed.clock.advance(30_000);
    expect(runs).toEqual(["a"]);
    expect(errors).toEqual([expect.objectContaining({ code: "OUTCOME_UNKNOWN" })]);
  });

  it("does not run in a process that was frozen until the first claim expired", async () => {
    const { runs, runA, runB } = jobs(10_000);
    b.fate = () => ({ thereMs: 20_000, backMs: 1 });
    void runB();
    b.stop();
    void runA();
    await bed.clock.advance(21_000);
    b.resume((due) => due.reverse());
    await bed.clock.advance(100);
    expect(runs).toEqual(["a"]);
  });

  it("does not count a claim whose response is read after the claim has expired", async () => {
    const { runs, errors, runA, runB } = jobs(10_000);
    b.fate = (kind) => ({ thereMs: 1, backMs: kind === "txn" ? 100 : 1 });
    void runB();
    await bed.clock.advance(50);
    expect(bed.keys()).toHaveLength(1);
    b.stop();
    await bed.clock.advance(11_000);
    void runA();
    await bed.clock.advance(100);
    b.resume();
    await bed.clock.advance(100);
    expect(runs).toEqual(["a"]);
    expect(errors).toEqual([expect.objectContaining({ code: "OUTCOME_UNKNOWN" })]);
  });

  it("measures the withinMs window from the call, so a delayed claim does not suppress the next run", async () => {
    const { runs, runA, runB } = jobs();
    bed.goDown();
    void runA();
    await bed.clock.advance(9_000);
    bed.comeUp();
    await bed.clock.advance(23_000);
    void runB();
    await bed.clock.advance(100);
    expect(runs).toEqual(["a", "b"]);
  });

  it("warns when the cluster does not respond, and when calls are too frequent for the default window", async () => {
    const warnings: string[] = [];
    vi.spyOn(process, "emitWarning").mockImplementation((text) => void warnings.push(String(text)));
    const job = onlyOne(a, "x", () => 1);
    void job();
    await bed.clock.advance(10_000);
    void job();
    a.cut();
    await bed.clock.advance(40_000);
    void job();
    await bed.clock.advance(40_000);
    expect(warnings).toEqual([
      expect.stringMatching(/^onlyOne "x" was called again after 10000 ms\. Calls within 30000 ms/),
      expect.stringMatching(/^onlyOne "x": claiming the run failed: EngineError: /),
    ]);
  });

  it.each([0, 1.5, -1])("rejects a withinMs of %d", (withinMs) => {
    expect(() => onlyOne(a, "x", () => 1, { withinMs })).toThrow(
      "withinMs must be a positive integer",
    );
  });
});

describe("onlyOne on an interval", () => {
  /** Calls the job of each client every 6 s, the clients 2 s apart. Returns who ran it when. */
  async function runsOf(rounds: number, isUp = (_at: number, _round: number) => true) {
    const runs: [number, number][] = [];
    const startMs = bed.clock.nowMs();
    const calls = [a, b, c].map((client, at) => {
      const work = () => void runs.push([at, Math.round((bed.clock.nowMs() - startMs) / 1_000)]);
      return onlyOne(client, "job", work, { everyMs: 6_000 });
    });
    for (let round = 0; round < rounds; round++) {
      for (const [at, call] of calls.entries()) {
        if (isUp(at, round)) void call();
        // The last gap is short, as when a timer fires a little early.
        await bed.clock.advance(at === 2 ? 1_995 : 2_000);
      }
    }
    return runs;
  }

  it("runs once per interval however the processes are staggered", async () => {
    expect(await runsOf(4)).toEqual([
      [0, 0],
      [0, 6],
      [0, 12],
      [0, 18],
    ]);
  });

  it("moves to another process when the one that ran it stops", async () => {
    expect(await runsOf(3, (at, round) => at > 0 || round === 0)).toEqual([
      [0, 0],
      [1, 8],
      [1, 14],
    ]);
  });
});

it("onlyOne counts time in which cluster time stood still", async () => {
  const { runs, runA, runB } = jobs();
  void runA();
  await bed.clock.advance(100);
  bed.clock.setWall(31_000);
  void runB();
  void runA();
  await bed.clock.advance(100);
  expect(runs).toHaveLength(2);
});

it("onlyOne respects a claim of version 0.2.0, which has no end time", async () => {
  const { runs, runA } = jobs();
  void b.put("_coordination/only-one/x%2F%C3%A4/claim", "12-1", { ttlMs: 30_000 });
  await bed.clock.advance(100);
  void runA();
  await bed.clock.advance(100);
  expect(runs).toEqual([]);
});
