import { describe, expect, it, vi } from "vitest";
import { change, identityOf } from "../../../../test/kv/auth-commands.ts";
import { PageFailure } from "../../../raft/ports/page-store.ts";
import { type ExchangeCommand, exchangeResultIn } from "../../../wire/codec/exchange.ts";
import type { AuthCommand } from "../../../wire/codec/kv-command.ts";
import { put, utf8 } from "../driver/testing/commands.ts";
import { kv } from "../driver/testing/kv-commands.ts";
import { follow, resolved } from "../driver/testing/outcome.ts";
import { startCluster, startLeader } from "../driver/testing/start-kv-node.ts";
import type { KvNode } from "./kv-node.ts";
import type { WriteRequestOptions } from "./local-node.ts";

const step = {
  action: "put",
  key: "out/\0tvalue\0",
  value: "",
  field: "",
  ttlMs: 0,
  isOptional: false,
} as const;

type WaitOptions = WriteRequestOptions & { count?: number; limit?: number; waitMs?: number };

/** Sends a waiting exchange, and returns a function that shows its result. */
function wait(
  node: KvNode,
  { count = 1, limit = 99, waitMs = 60_000, ...options }: WaitOptions = {},
) {
  const exchange: ExchangeCommand = {
    ...{ kind: "exchange", waitMs, prefix: "q/", changes: [], trims: [] },
    conditions: [{ key: "gone", rangeEnd: "", number: 0 }],
    take: {
      ...{ index: "in/", count, conditions: [], steps: [step], arguments: [] },
      ...{ scarceField: "", scarceMax: 0, peek: "", secondIndex: "", timeMs: 1_000 },
      limits: [{ key: "out/", rangeEnd: "out0", number: limit }],
    },
  };
  const state = follow(node.write(kv(exchange), options));
  return () => {
    const now = state();
    if (now.kind !== "resolved") return now.kind;
    const { taken, stop, timeMs } = exchangeResultIn(now.value.detail)!;
    return { keys: taken.map(({ key }) => key), stop, timeMs };
  };
}

function add(...ids: string[]): Uint8Array {
  const success = ids.map(
    (id) => ({ kind: "put", key: utf8(`q/in/${id}`), value: utf8(id), ttlMs: 0 }) as const,
  );
  return kv({ kind: "txn", compares: [], success, failure: [] });
}

function failPage(): never {
  throw new PageFailure("DATA_CORRUPTION", "a page is damaged");
}

describe("A page that cannot be read", () => {
  const dismissed = { keys: [], stop: "more" };

  it("dismisses an exchange whose wait ends", async () => {
    const { clock, node } = await startLeader();
    const result = wait(node, { waitMs: 100 });
    vi.spyOn(node.store, "takeable").mockImplementation(failPage);
    await clock.advance(200);
    expect(result()).toMatchObject(dismissed);
  });

  it("does not reject the add that an exchange would follow", async () => {
    const { clock, node } = await startLeader();
    const result = wait(node);
    vi.spyOn(node.store, "takeable").mockImplementation(failPage);
    expect(await resolved(clock, node.write(add("a")))).toMatchObject({ succeeded: true });
    expect(result()).toMatchObject(dismissed);
  });

  it("leaves the outcome unknown if the response to an applied write needs it", async () => {
    const { clock, node } = await startLeader();
    const writes = [put("a", "1"), add("a")].map((command) =>
      follow(node.writeWith(command, failPage)),
    );
    await clock.advance(10);
    const unknown = { kind: "rejected", code: "STORAGE_IO_ERROR", outcome: "unknown" };
    expect(writes.map((state) => state())).toMatchObject([unknown, unknown]);
  });
});

describe("A waiting exchange", () => {
  it("logs nothing while it waits, and then shares the write of the add", async () => {
    const { clock, node } = await startLeader();
    const before = node.driver.metrics();
    const result = wait(node);
    await clock.advance(5_000);
    expect([result(), node.driver.metrics().entriesAppended]).toEqual([
      "pending",
      before.entriesAppended,
    ]);
    await resolved(clock, node.write(add("a")));
    await clock.advance(1);
    expect(result()).toEqual({ keys: ["in/a"], stop: "empty", timeMs: 6_000 });
    expect(node.driver.metrics().batchesWritten - before.batchesWritten).toBe(1);
  });

  it("takes an entry that was added before it arrived", async () => {
    const { clock, node } = await startLeader();
    await resolved(clock, node.write(add("a")));
    const result = wait(node);
    await clock.advance(1);
    expect(result()).toMatchObject({ keys: ["in/a"] });
  });

  it("takes an entry that was proposed before it arrived, but applied afterwards", async () => {
    const { clock, node, storage } = await startLeader();
    storage.automatic = false;
    void node.write(put("q/in/a", "a"));
    await clock.advance(1);
    const result = wait(node);
    storage.automatic = true;
    storage.sync();
    await clock.advance(1);
    expect(result()).toMatchObject({ keys: ["in/a"] });
  });

  it("is proposed only if it gets something, and shares the entries with the others", async () => {
    const { clock, node } = await startLeader();
    const results = [1, 2, 3, 4].map(() => wait(node, { count: 8 }));
    await resolved(clock, node.write(add("a")));
    await resolved(clock, node.write(add("b", "c", "d", "e", "f", "g")));
    await clock.advance(1);
    const keys = [["in/a"], ["in/b", "in/c"], ["in/d", "in/e"], ["in/f", "in/g"]];
    expect(results.map((result) => result())).toMatchObject(keys.map((keys) => ({ keys })));
  });

  it("waits for room under its limit", async () => {
    const { clock, node } = await startLeader();
    await resolved(clock, node.write(add("a", "b")));
    const results = [1, 2].map(() => wait(node, { limit: 1 }));
    await clock.advance(100);
    expect(results[1]!()).toBe("pending");
    await resolved(
      clock,
      node.write(kv({ kind: "deleteRange", key: utf8("q/out/a"), rangeEnd: undefined })),
    );
    await clock.advance(1);
    expect(results[1]!()).toMatchObject({ keys: ["in/b"] });
  });

  it("ends when its condition fails, its time is up, or its caller leaves", async () => {
    const { clock, node } = await startLeader();
    const leaving = new AbortController();
    const results = [
      wait(node),
      wait(node, { waitMs: 20 }),
      wait(node, { signal: leaving.signal }),
    ];
    leaving.abort();
    await clock.advance(30);
    await resolved(clock, node.write(put("q/gone", "")));
    await resolved(clock, node.write(add("a")));
    const stops = ["unmet", "expired", "more"];
    expect(results.map((result) => result())).toMatchObject(
      stops.map((stop) => ({ stop, keys: [] })),
    );
    expect([node.waiting.size, node.store.get(utf8("q/in/a"))]).toEqual([0, utf8("a")]);
  });

  it.each(["applied", "only proposed"])(
    "leaves the entry to another worker if the revocation of its role is %s",
    async (progress) => {
      const { clock, node, store } = await startLeader();
      const membership = { user: "worker", role: "jobs" };
      const administer = (command: Uint8Array) =>
        node.auth.change(store.validated(command) as AuthCommand);
      for (const command of [
        change("addUser", { user: "root" }),
        change("grantRole", { user: "root", role: "root" }),
        change("addUser", { user: "worker" }),
        change("addRole", { role: "jobs" }),
        change("grantPermission", { role: "jobs", key: "q/", end: "q0", right: "readwrite" }),
        change("grantRole", membership),
        change("enable"),
      ])
        await resolved(clock, administer(command));
      const revoked = wait(node, { caller: { identityIn: () => identityOf(store, "worker") } });
      const other = wait(node);
      await clock.advance(1);
      expect(revoked()).toBe("pending");
      const revocation = administer(change("revokeRole", membership));
      if (progress === "applied") await resolved(clock, revocation);
      await resolved(clock, node.write(add("a")));
      await clock.advance(10);
      expect([revoked(), other()]).toMatchObject(["rejected", { keys: ["in/a"] }]);
    },
  );

  it("is turned away beyond the limit on waiting exchanges", async () => {
    const { clock, node } = await startLeader();
    const results = Array.from({ length: 10_001 }, () => wait(node));
    await clock.advance(1);
    expect([results.at(-2)!(), results.at(-1)!()]).toMatchObject(["pending", { stop: "expired" }]);
    expect(node.waiting).toMatchObject({ size: 10_000, turnedAway: 1 });
  });

  it("is sent away by a node that stops leading", async () => {
    const { clock, leader } = await startCluster();
    const { node } = leader()!;
    const result = wait(node);
    await resolved(clock, node.driver.transferLeadership(2 as never));
    await clock.advance(300);
    expect(result()).toMatchObject({ stop: "more", keys: [] });
  });
});
