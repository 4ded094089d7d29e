import { beforeEach, describe, expect, it } from "vitest";
import { sleep } from "../../../base/timing/sleep.ts";
import { type Transaction, transact } from "../../../coordination/index.ts";
import { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import type { TxnCommand } from "../../../wire/codec/kv-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { withTurnClaim } from "../../../wire/codec/turn-claim.ts";
import { withSession } from "../../../wire/codec/write-marks.ts";
import { EmbeddedClient } from "../clients/embedded-client.ts";
import { put, utf8 } from "../driver/testing/commands.ts";
import { kv } from "../driver/testing/kv-commands.ts";
import { follow, resolved } from "../driver/testing/outcome.ts";
import { startLeader } from "../driver/testing/start-kv-node.ts";
import type { VirtualClock } from "../driver/testing/virtual-clock.ts";
import type { KvNode } from "./kv-node.ts";
import type { WriteRequestOptions } from "./local-node.ts";

let clock: VirtualClock;
let node: KvNode;
beforeEach(async () => {
  ({ clock, node } = await startLeader());
});

interface Commit extends WriteRequestOptions {
  readonly keys?: readonly string[];
  readonly isStale?: boolean;
  readonly owner?: number;
  readonly attemptMs?: number;
}

function txnOf({ keys = ["k"], isStale }: Commit): TxnCommand {
  const compare = { rangeEnd: undefined, target: "version", number: 999, value: utf8("") } as const;
  const result = isStale ? "equal" : "less";
  return {
    kind: "txn",
    compares: keys.map((key) => ({ ...compare, key: utf8(key), result })),
    success: keys.map((key) => ({ kind: "put", key: utf8(key), value: utf8("v"), ttlMs: 0 })),
    failure: [],
  };
}

function claimed(serial: number, commit: Commit = {}): Uint8Array {
  const { owner = serial, attemptMs = 0 } = commit;
  return kv(withTurnClaim(txnOf(commit), { owner, serial, attemptMs }));
}

/** Sends a write, and returns a function that shows its response so far. */
async function send(command: Uint8Array, options?: WriteRequestOptions): Promise<() => string> {
  const state = follow(node.write(command, options));
  await clock.advance(1);
  return () => {
    const now = state();
    if (now.kind !== "resolved") return now.kind;
    if (now.value.succeeded) return "succeeded";
    return now.value.detail?.kind === "txn" && now.value.detail.retryNow ? "retry now" : "failed";
  };
}

const commit = (serial: number, given?: Commit) => send(claimed(serial, given), given);
const lose = (serial: number, given?: Commit) => commit(serial, { ...given, isStale: true });

it("gives a turn at once after a commit that was refused", async () => {
  const refused = await commit(1, { signal: AbortSignal.abort() });
  expect([refused(), (await lose(2))()]).toEqual(["threw", "retry now"]);
});

describe("A transaction that has the turn", () => {
  it("makes a commit of its keys wait until it has committed", async () => {
    expect((await lose(1))()).toBe("retry now");
    const winner = await commit(2);
    expect([winner(), node.store.revision]).toEqual(["pending", 0]);
    expect([(await commit(1))(), winner()]).toEqual(["succeeded", "retry now"]);
    expect([(await commit(2))(), node.turns.size]).toEqual(["succeeded", 0]);
  });

  it.each([
    { name: "a commit of other keys", command: claimed(2, { keys: ["k2"] }) },
    { name: "a transaction without a claim", command: kv(txnOf({})) },
    { name: "a put", command: put("k", "v") },
  ])("does not affect $name", async ({ command }) => {
    await lose(1);
    expect((await send(command))()).toBe("succeeded");
  });

  it("protects all the keys of a large transaction", async () => {
    await lose(1, { keys: Array.from({ length: 40 }, (_, at) => `k${(at + 20) % 40}`) });
    const others = [await commit(2, { keys: ["k0"] }), await commit(3, { keys: ["k9"] })];
    expect(others.map((one) => one())).toEqual(["pending", "pending"]);
  });

  it("does not hide the success of a write that its session resends", async () => {
    await resolved(clock, node.write(kv({ kind: "leaseGrant", id: 7, ttlMs: 9e3, session: true })));
    const marked = withSession(new Slab(), claimed(2), { id: 7, sequence: 1, acknowledged: 0 });
    await send(marked);
    await lose(1);
    expect([(await send(marked))(), node.store.revision]).toEqual(["succeeded", 1]);
  });

  it.each([
    [0, 100],
    [40, 220],
  ])("loses it if an attempt took %i ms, and the next takes %i", async (attemptMs, turnMs) => {
    await lose(1, { attemptMs });
    const next = await commit(2);
    await clock.advance(turnMs - 5);
    expect(next()).toBe("pending");
    await clock.advance(5);
    expect([next(), (await commit(2))()]).toEqual(["retry now", "succeeded"]);
  });

  it("loses it by failing again", async () => {
    await lose(1);
    expect([(await lose(1))(), node.turns.size]).toEqual(["failed", 0]);
  });

  it("gets it only after the commits that were already proposed", async () => {
    const order: string[] = [];
    void node.write(claimed(1, { isStale: true })).then(() => order.push("turn"));
    const slow = sleep(clock, 20);
    const outcome = { succeeded: true, revision: 1, existed: false };
    void node.turns.commit(
      txnOf({}),
      undefined,
      async () => {
        await slow;
        order.push("commit");
        return outcome;
      },
      String,
    );
    await clock.advance(30);
    expect(order).toEqual(["commit", "turn"]);
  });
});

describe("A slow process beside a fast one", () => {
  const [slow, fast] = [{ owner: 100, attemptMs: 10 }, { owner: 200 }];

  /** Lets each of them wait for one turn. */
  async function takeTurns(serial: number): Promise<void> {
    await lose(serial, slow);
    await commit(serial, fast);
    await commit(serial, slow);
    expect((await commit(serial, fast))()).toBe("succeeded");
  }

  it("holds up nothing after one turn", async () => {
    await takeTurns(1);
    expect(node.turns.size).toBe(0);
  });

  it("holds up nothing if it pauses between its transactions", async () => {
    await takeTurns(1);
    await clock.advance(40);
    await takeTurns(2);
    expect(node.turns.size).toBe(0);
  });

  it("keeps a position for its next transaction if it makes no pause", async () => {
    await takeTurns(1);
    await takeTurns(2);
    const next = await commit(3, fast);
    expect([next(), (await commit(3, slow))(), next()]).toEqual([
      "pending",
      "succeeded",
      "retry now",
    ]);
  });

  it("loses that position if the next transaction does not come", async () => {
    await takeTurns(1);
    await takeTurns(2);
    const next = await commit(3, fast);
    await clock.advance(35);
    expect(next()).toBe("retry now");
  });
});

describe("A held response", () => {
  it.each([
    [{}, 250],
    [{ timeoutMs: 100 }, 50],
  ])("with options %j is sent after %i ms, and keeps its position", async (options, holdMs) => {
    await lose(1, { attemptMs: 500 });
    const second = await commit(2, options);
    await clock.advance(holdMs - 5);
    expect(second()).toBe("pending");
    await clock.advance(5);
    expect(second()).toBe("retry now");
    await commit(1);
    expect([(await commit(3))(), (await commit(2))()]).toEqual(["pending", "succeeded"]);
  });

  it("is sent if its caller aborts", async () => {
    await lose(1);
    const aborter = new AbortController();
    const second = await commit(2, { signal: aborter.signal });
    aborter.abort();
    await clock.advance(0);
    expect([second(), node.turns.size]).toEqual(["failed", 1]);
  });

  it("is sent if the node closes", async () => {
    await lose(1);
    const second = await commit(2);
    await resolved(clock, node.driver.close());
    await clock.advance(0);
    expect([second(), node.turns.size]).toEqual(["failed", 0]);
  });
});

describe("The queue", () => {
  it("turns away a transaction that is too slow for a turn", async () => {
    expect([(await lose(1, { attemptMs: 2_000 }))(), node.turns.turnedAway]).toEqual(["failed", 1]);
  });

  it.each([
    { name: "one process", ownerOf: () => 1, max: 64 },
    { name: "all processes", ownerOf: (serial: number) => serial, max: 1_024 },
  ])("limits the transactions of $name", async ({ ownerOf, max }) => {
    for (let at = 0; at <= max; at++)
      follow(node.write(claimed(at, { owner: ownerOf(at), isStale: true })));
    await clock.advance(20);
    expect([node.turns.size, node.turns.turnedAway]).toEqual([max, 1]);
  });
});

describe("transact", () => {
  async function increment(tx: Transaction, workMs: number): Promise<void> {
    const value = Number((await tx.getString("k")) ?? 0);
    await sleep(clock, workMs);
    tx.put("k", String(value + 1));
  }

  it("gives each process its share, although one is slower and one has many callers", async () => {
    const endMs = clock.nowMs() + 1_500;
    const shares = [
      { callers: 10, workMs: 5 },
      { callers: 1, workMs: 5 },
      { callers: 1, workMs: 10 },
    ].map(async ({ callers, workMs }) => {
      const client = new EmbeddedClient(node);
      let count = 0;
      const loop = async (): Promise<void> => {
        for (; clock.nowMs() < endMs; count++)
          await transact(client, (tx) => increment(tx, workMs));
      };
      await Promise.all(Array.from({ length: callers }, loop));
      return count;
    });
    const counts = await resolved(clock, Promise.all(shares));
    const total = counts.reduce((sum, count) => sum + count);
    expect(node.store.get(utf8("k"))).toEqual(utf8(String(total)));
    expect(Math.min(...counts)).toBeGreaterThan(total / 6);
  });

  it("gives its turn back if the function throws", async () => {
    const client = new EmbeddedClient(node);
    const refused = transact(client, async (tx) => {
      if (await tx.get("k")) throw new Error("sold out");
      await client.put("k", "0");
      tx.put("k", "1");
    });
    const state = follow(refused);
    await clock.advance(10);
    expect([state().kind, node.turns.size]).toEqual(["threw", 0]);
  });

  it("needs one log entry without a conflict, even if values must be smaller than a claim", async () => {
    ({ clock, node } = await startLeader({ store: new KvStateMachine({ valueBytesMax: 1 }) }));
    const before = node.store.lastApplied;
    await resolved(
      clock,
      transact(new EmbeddedClient(node), (tx) => increment(tx, 0)),
    );
    expect(node.store.lastApplied).toBe(before + 1);
  });
});
