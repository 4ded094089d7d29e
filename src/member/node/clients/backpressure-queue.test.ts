import { beforeEach, describe, expect, it } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import { put } from "../driver/testing/commands.ts";
import { type RunningKvNode, startLeader } from "../driver/testing/start-kv-node.ts";
import { BackpressureQueue, type BackpressureQueueSetup } from "../kv-node/backpressure-queue.ts";
import { ProcessRef } from "../kv-node/process-ref.ts";
import { EmbeddedClient } from "./embedded-client.ts";

let running: RunningKvNode;
let client: EmbeddedClient;
let ends: string[];

/** Records the outcome of a call in `ends`, labeled with `name`. */
function note(name: string, call: Promise<unknown>): void {
  call.then(
    () => ends.push(name),
    (error) => ends.push(`${name} ${error.code ?? error.message}`),
  );
}

beforeEach(async () => {
  const options = { pendingProposalsMax: 10, requestTimeoutMs: 5_000 };
  running = await startLeader({ options });
  client = new EmbeddedClient(running.node);
  ends = [];
});

describe("the call queue of a node at capacity", () => {
  it("admits queued calls in order as others finish, using a single timer", async () => {
    const timers = running.clock.pending;
    const names = Array.from({ length: 3_000 }, (_, at) => String(at));
    for (const name of names) note(name, client.put("k", name));
    expect(running.clock.pending).toBeLessThan(timers + 5);
    await running.clock.advanceUntil(() => ends.length === names.length);
    expect(ends.join()).toBe(names.join());
    expect(running.node.driver.counters.rateLimited).toBeLessThan(1_000);
    expect(await client.getString("k", { consistency: "eventual" })).toBe("2999");
  });

  it("rejects a queued call at its deadline, without any effect", async () => {
    running.storage.automatic = false;
    for (let at = 0; at < 10; at += 1) note("in", client.put("k", "v"));
    note("short", client.put("short", "v", { timeoutMs: 300 }));
    note("long", client.put("long", "v", { timeoutMs: 3_000 }));
    await running.clock.advance(450);
    expect(ends).toEqual(["short RATE_LIMITED"]);
    running.storage.automatic = true;
    running.storage.sync();
    await running.clock.advance(200);
    expect(ends.at(-1)).toBe("long");
    expect(running.store.get(new Uint8Array(Buffer.from("short")))).toBeUndefined();
  });

  it("rejects queued calls immediately when their signal aborts", async () => {
    running.storage.automatic = false;
    for (let at = 0; at < 10; at += 1) note("in", client.put("k", "v"));
    const abort = new AbortController();
    for (let at = 0; at < 3; at += 1) note("out", client.put("k", "v", { signal: abort.signal }));
    abort.abort(new Error("enough"));
    await running.clock.turn();
    expect(ends).toEqual(["out enough", "out enough", "out enough"]);
  });

  it("waits for queued calls when the client closes", async () => {
    for (let at = 0; at < 30; at += 1) note("put", client.put(`${at}`, "v"));
    note("closed", client.close());
    note("late", client.put("k", "v"));
    await running.clock.advance(200);
    expect(ends).toEqual(["late CLOSED", ...Array.from({ length: 30 }, () => "put"), "closed"]);
  });

  it("rejects a call with an invalid timeout or aborted signal without queuing it", async () => {
    running.storage.automatic = false;
    for (let at = 0; at < 11; at += 1) note("in", client.put("k", "v"));
    note("bad", client.put("k", "v", { timeoutMs: Number.NaN }));
    note("gone", client.put("k", "v", { signal: AbortSignal.abort(new Error("enough")) }));
    await running.clock.turn();
    expect(ends).toEqual([expect.stringMatching(/^bad/), expect.stringMatching(/^gone/)]);
  });

  it.each([
    { name: "calls", bounds: { callsMax: 2, bytesMax: 100 }, bytes: 1 },
    { name: "bytes", bounds: { callsMax: 100, bytesMax: 21 }, bytes: 10 },
  ])("rejects a call when the queue has too many $name", async ({ bounds, bytes }) => {
    let rejectedCount = 0;
    const queue = createQueue({ rejectedCount: () => rejectedCount, ...bounds });
    const attempt = async () => {
      rejectedCount += 1;
      throw new Error("no room");
    };
    for (const name of ["a", "b", "c"]) note(name, queue.run(attempt, bytes, undefined));
    await running.clock.turn();
    expect([queue.length, ends]).toEqual([2, ["c no room"]]);
    await running.clock.advance(1_100);
    expect([queue.length, ends]).toEqual([0, ["c no room", "a RATE_LIMITED", "b RATE_LIMITED"]]);
  });

  it("retries with backoff while the log is full", async () => {
    let refused = 0;
    let attempts = 0;
    const queue = createQueue({ appendFailureCount: () => refused });
    const attempt = async () => {
      attempts += 1;
      await Promise.resolve();
      if (running.clock.nowMs() > fullUntilMs) return;
      refused += 1;
      throw new EngineError("RATE_LIMITED", "uncommitted");
    };
    const fullUntilMs = running.clock.nowMs() + 500;
    note("short", queue.run(attempt, 10_000, { timeoutMs: 200 }));
    note("long", queue.run(attempt, 10_000, undefined));
    await running.clock.advance(400);
    expect([ends, attempts < 30]).toEqual([["short RATE_LIMITED"], true]);
    await running.clock.advance(250);
    expect(ends.at(-1)).toBe("long");
  });

  it("does not retry all queued calls at once while the log is full", async () => {
    let refused = 0;
    const queue = createQueue({
      appendFailureCount: () => refused,
      callsMax: 10_000,
      bytesMax: 1e9,
    });
    const attempt = async () => {
      await Promise.resolve();
      refused += 1;
      throw new EngineError("RATE_LIMITED", "uncommitted");
    };
    for (let at = 0; at < 5_000; at += 1) note("call", queue.run(attempt, 5_000, undefined));
    await running.clock.advance(100);
    expect([queue.length, ends]).toEqual([5_000, []]);
    expect(refused).toBeLessThan(15_000);
  });

  it("retries even small calls once the node is under heavy load", async () => {
    let refused = 0;
    const queue = createQueue({ appendFailureCount: () => refused, isOverloaded: () => true });
    const attempt = async () => {
      if (refused > 0) return;
      refused += 1;
      throw new EngineError("RATE_LIMITED", "uncommitted");
    };
    for (let at = 1; at < 1_024; at += 1) void queue.run(async () => undefined, 1, undefined);
    note("last", queue.run(attempt, 1, undefined));
    await running.clock.advance(10);
    expect(ends).toEqual(["last"]);
  });
});

describe("a call queue that keeps order", () => {
  /** Each attempt waits until the test has the log take or refuse it. */
  function heldAttempts(parts?: Partial<BackpressureQueueSetup>) {
    let refused = 0;
    const queue = createQueue({ appendFailureCount: () => refused, keepsOrder: true, ...parts });
    const attempts = new Map<string, (isTaken: boolean) => void>();
    const run = (name: string, bytes = 10_000) => {
      const attempt = async () => {
        const isTaken = await new Promise((resolve) => attempts.set(name, resolve));
        attempts.delete(name);
        if (isTaken) return;
        refused += 1;
        throw new EngineError("RATE_LIMITED", "uncommitted");
      };
      note(name, queue.run(attempt, bytes, undefined));
    };
    const end = async (name: string, isTaken: boolean) => {
      attempts.get(name)!(isTaken);
      await running.clock.advance(20);
    };
    return { queue, run, end, inFlight: () => [...attempts.keys()].join("") };
  }

  it("retries the calls that a full log has refused before newer ones", async () => {
    const { run, end, inFlight } = heldAttempts();
    run("a");
    run("b");
    await end("a", false);
    run("c");
    expect(inFlight()).toBe("b");
    await end("b", false);
    await running.clock.advance(100);
    expect(inFlight()).toBe("abc");
  });

  it("rejects a refused call once the log has taken a later one, however small", async () => {
    const { run, end, inFlight } = heldAttempts();
    run("a");
    run("b", 1);
    await end("a", false);
    await end("b", true);
    await running.clock.advance(100);
    expect([ends, inFlight()]).toEqual([["b", "a RATE_LIMITED"], ""]);
  });

  it("rejects a call that does not fit, instead of letting it pass", async () => {
    const { queue, run, inFlight } = heldAttempts({ callsMax: 1 });
    queue.pauseUntil(new Promise(() => undefined));
    run("a");
    run("b");
    await running.clock.turn();
    expect([ends, inFlight()]).toEqual([["b RATE_LIMITED"], ""]);
  });

  it("leaves free capacity to the client's other writes first", async () => {
    const command = put("ordered", "");
    for (let at = 0; at < 3_000; at += 1)
      note("ordered", client.carry(command, { keepsOrder: true }));
    note("renewal", client.put("k", "v"));
    await running.clock.advanceUntil(() => ends.length === 3_001);
    expect(ends.indexOf("renewal")).toBeLessThan(30);
  });
});

function createQueue(parts: Partial<BackpressureQueueSetup>): BackpressureQueue {
  const { clock } = running;
  return new BackpressureQueue({
    clock,
    keepAlive: new ProcessRef({}),
    rejectedCount: () => 0,
    appendFailureCount: () => 0,
    isOverloaded: () => false,
    timeoutMs: 1_000,
    retryAfterMs: 100,
    callsMax: 100,
    bytesMax: 1_000_000,
    ...parts,
  });
}
