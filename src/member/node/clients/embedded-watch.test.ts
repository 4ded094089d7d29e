import { beforeEach, describe, expect, it } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import { follow, resolved } from "../driver/testing/outcome.ts";
import { type RunningKvNode, startLeader } from "../driver/testing/start-kv-node.ts";
import { EmbeddedClient } from "./embedded-client.ts";

let running: RunningKvNode;
let client: EmbeddedClient;
beforeEach(async () => {
  running = await startLeader();
  client = new EmbeddedClient(running.node);
});

const put = (key: string, value: string | Uint8Array = "v") =>
  resolved(running.clock, client.put(key, value));
const open = () => running.node.watchMetrics().watches;

describe("EmbeddedWatch", () => {
  it("delivers applied changes and reports its start and current revisions", async () => {
    await put("k");
    const watch = client.watch("k");
    expect([watch.revision, await watch.ready()]).toEqual([1, 1]);
    const next = watch.next();
    await put("k", "new");
    const { value } = await resolved(running.clock, next);
    expect(value).toMatchObject({ revision: 2, events: [{ kind: "put", previous: undefined }] });
    expect(watch.revision).toBe(2);
  });

  it.each(["read", "closed", "aborted"])(
    "copies a large revision incrementally until the watch is %s",
    async (end) => {
      const count = 9_000;
      await resolved(
        running.clock,
        Promise.all(Array.from({ length: count }, (_, at) => client.put(`k${at}`, "v"))),
      );
      const stop = new AbortController();
      const watch = client.watch({ prefix: "k" }, { signal: stop.signal });
      await resolved(running.clock, client.deleteRange({ prefix: "k" }));
      await running.clock.advance(10);
      const next = watch.next();
      expect(watch.revision).toBe(count);
      if (end === "closed") await watch.return?.();
      if (end === "aborted") stop.abort("enough");
      const told = await resolved(
        running.clock,
        next.then(({ value }) => value?.events.length, String),
      );
      expect(told).toBe({ read: count, aborted: "enough" }[end]);
      expect([watch.revision, open()]).toEqual(end === "read" ? [count + 1, 1] : [count, 0]);
    },
  );

  it("advances its revision on progress notifications while no event matches", async () => {
    const watch = client.watch("k");
    const next = follow(watch.next());
    await put("other");
    await running.clock.advance(20_000);
    expect([watch.revision, next().kind]).toEqual([1, "pending"]);
  });

  it("resumes from the history without losing events after a buffer overflow", async () => {
    const watch = client.watch("k");
    const value = new Uint8Array(1_000_000);
    for (let at = 0; at < 10; at += 1) await put("k", value);
    expect(running.node.watchMetrics().watchesOverflowed).toBe(1);
    const revisions: number[] = [];
    while (revisions.length < 10) {
      const { value: batch } = await resolved(running.clock, watch.next());
      for (const event of batch?.events ?? []) revisions.push(event.revision);
    }
    expect(revisions).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
  });

  it("fails once with COMPACTED if a slow reader falls behind the history", async () => {
    const watch = client.watch("k");
    const value = new Uint8Array(1_000_000);
    for (let at = 0; at < 6; at += 1) await put("k", value);
    await resolved(running.clock, client.compact(5));
    await expect(resolved(running.clock, watch.next())).rejects.toMatchObject({
      code: "COMPACTED",
      oldestRevision: expect.any(Number),
    });
    expect(await watch.next()).toEqual({ done: true, value: undefined });
    expect(await watch.ready()).toBe(0);
  });

  it.each<{ name: string; end: (abort: AbortController) => unknown; reason?: string }>([
    {
      name: "its signal aborts",
      end: (abort) => abort.abort(new Error("enough")),
      reason: "enough",
    },
    {
      name: "its signal aborts with a CLOSED error as the reason",
      end: (abort) => abort.abort(new EngineError("CLOSED", "my own")),
      reason: "my own",
    },
    { name: "its client closes", end: () => client.close() },
    { name: "its engine closes", end: () => running.node.driver.close() },
  ])("ends and releases its resources when $name", async ({ end, reason }) => {
    const abort = new AbortController();
    const watch = client.watch("k", { signal: abort.signal });
    const next = watch.next();
    next.catch(() => undefined);
    void end(abort);
    const told = resolved(running.clock, next);
    if (reason === undefined) expect(await told).toEqual({ done: true, value: undefined });
    else await expect(told).rejects.toThrow(reason);
    expect(await watch.next()).toEqual({ done: true, value: undefined });
    expect(open()).toBe(0);
  });

  it("closes when a for-await loop breaks or throws", async () => {
    await put("k");
    for (const how of ["break", "throw"]) {
      const loop = async () => {
        for await (const _ of client.watch("k", { fromRevision: 1 })) {
          if (how === "break") break;
          throw new Error("out");
        }
      };
      const looped = loop();
      looped.catch(() => undefined);
      await resolved(running.clock, looped).catch(() => undefined);
      expect(open()).toBe(0);
    }
  });

  it("rejects a second consumer", async () => {
    const watch = client.watch("k");
    watch[Symbol.asyncIterator]();
    expect(() => watch[Symbol.asyncIterator]()).toThrow(/one consumer/);
    void watch.next();
    await expect(watch.next()).rejects.toMatchObject({ code: "INVALID_REQUEST" });
  });

  it.each([
    { name: "an invalid revision", call: () => client.watch("k", { fromRevision: 0 }) },
    { name: "an inverted range", call: () => client.watch({ start: "b", end: "a" }) },
  ])("throws synchronously for $name", ({ call }) => {
    expect(call).toThrow(expect.objectContaining({ code: "INVALID_REQUEST" }));
    expect(open()).toBe(0);
  });
});
