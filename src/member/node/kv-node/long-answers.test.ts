import { describe, expect, it, onTestFinished, vi } from "vitest";
import { workDone, workSince } from "../../../base/work.ts";
import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { KvView } from "../../../store/kv/kv-view.ts";
import { put, text, utf8 } from "../driver/testing/commands.ts";
import { grant } from "../driver/testing/kv-commands.ts";
import { follow, outcomeOf, resolved } from "../driver/testing/outcome.ts";
import { startLeader } from "../driver/testing/start-kv-node.ts";
import { AnswerBytes } from "./answer-bytes.ts";
import { getAll, scanAll } from "./long-answers.ts";

async function startWith(keys: number) {
  const running = await startLeader();
  const { clock, node } = running;
  const writes = Array.from({ length: keys }, (_, at) =>
    node.write(put(`k/${10_000 + at}`, "old")),
  );
  await resolved(clock, Promise.all(writes));
  return running;
}

describe("KvNode.scan", () => {
  it("reads many keys from one snapshot view across several event-loop iterations", async () => {
    const { clock, node } = await startWith(14_000);
    const take = (key: Uint8Array, value: Uint8Array) => {
      clock.stall(0.01);
      return `${text(key)} ${text(value)}`;
    };
    const { revision } = node.status();
    const scan = node.scanWith(utf8("k/"), take, { consistency: "eventual" });
    const standing = follow(scan);
    const overwritten = follow(node.write(put("k/23999", "new")));
    await clock.advanceUntil(() => overwritten().kind !== "pending");
    expect([outcomeOf(overwritten()), outcomeOf(standing())]).toEqual(["resolved", "pending"]);
    const { entries, revision: seen } = await resolved(clock, scan);
    expect(entries).toEqual(Array.from({ length: 14_000 }, (_, at) => `k/${10_000 + at} old`));
    expect(seen).toBe(revision);
  });

  it("stops reading as soon as the result exceeds the size limit", async () => {
    const { clock, node } = await startWith(7_000);
    const before = workDone();
    const scan = follow(node.scan(utf8("k/"), { bytesMax: 20_000, consistency: "eventual" }));
    await clock.turn();
    expect(outcomeOf(scan())).toBe("INVALID_REQUEST rejected");
    const steps = workSince(before).find(([kind]) => kind === "reading keys")?.[1] ?? 0;
    expect(steps).toBeLessThanOrEqual(1_001);
  });
});

describe("KvNode.read", () => {
  const keys = Array.from({ length: 10_000 }, (_, at) => utf8(`k/${10_000 + (at % 4)}`));

  it("reads many keys at one revision while a write completes", async () => {
    const { clock, node } = await startWith(3);
    const { get } = KvView.prototype;
    const slow = vi.spyOn(KvView.prototype, "get").mockImplementation(function (this: KvView, key) {
      clock.stall(0.02);
      return get.call(this, key);
    });
    onTestFinished(() => slow.mockRestore());
    const read = node.read(keys, { consistency: "eventual" });
    const reading = follow(read);
    const overwritten = follow(node.write(put("k/10000", "new")));
    await clock.advanceUntil(() => overwritten().kind !== "pending");
    expect([outcomeOf(overwritten()), outcomeOf(reading())]).toEqual(["resolved", "pending"]);
    const values = (await resolved(clock, read)).map((value) => value && text(value));
    expect(values).toEqual(keys.map((_, at) => (at % 4 < 3 ? "old" : undefined)));
  });

  it("refuses many keys whose values exceed the size limit", async () => {
    const { clock, node } = await startWith(3);
    const read = follow(node.read(keys, { answerBytesMax: 100_000 }));
    await clock.advanceUntil(() => read().kind !== "pending");
    expect(outcomeOf(read())).toBe("INVALID_REQUEST rejected");
  });
});

describe("KvNode.query", () => {
  it("lists thousands of leases incrementally, excluding the implicit leases of puts with a TTL", async () => {
    const { clock, node } = await startLeader();
    const ids = Array.from({ length: 5_000 }, (_, at) => at + 1);
    await resolved(clock, Promise.all(ids.map((id) => node.write(grant(id, 60_000)))));
    expect(await resolved(clock, node.query({ kind: "leaseList" }))).toEqual({
      kind: "leases",
      ids,
    });
  });
});

describe("the page files of a long read", () => {
  const take = (key: Uint8Array) => key;
  const keys = Array.from({ length: 2_000 }, () => utf8("k/10000"));

  it.each<[string, (store: KvStateMachine) => unknown]>([
    ["a scan", (store) => scanAll(store, { prefix: utf8("k/"), take })],
    ["a read of many keys", (store) => getAll(store, keys, new AnswerBytes(1e6, "read fewer"))],
    ["a response that has used no view yet", (store) => ({ hold: () => store.holdViews() })],
  ])("stay until %s releases them", async (_, begin) => {
    const { store } = (await startWith(1_001)).node;
    const idle = () => {
      for (let tick = 0; tick < 100; tick++) store.paged.pager.pins.tick();
    };
    idle();
    const release = (begin(store) as Pick<KvView, "hold">).hold();
    const { pin } = store.paged.forest.space;
    // The state moves on to other files.
    pin.holders--;
    idle();
    expect(pin.isActive).toBe(true);
    release();
    expect(pin.isActive).toBe(false);
  });
});
