import { beforeEach, describe, expect, it } from "vitest";
import { isEngineError } from "../../src/base/errors.ts";
import type { RemoteClient, Watch, WatchBatch, WatchEvent } from "../../src/client/index.ts";
import type { WatchInput, WatchOutput } from "../../src/client/protocol/watch-messages.ts";
import { connectLazilyOver } from "../../src/client/remote/connect.ts";
import { follow } from "../../src/member/node/driver/testing/outcome.ts";
import { VirtualClock } from "../../src/member/node/driver/testing/virtual-clock.ts";
import { type OpenedStream, ScriptedStreams } from "./scripted-streams.ts";

const endpoints = ["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"];
const timeoutMs = 4_000;

let clock: VirtualClock;
let network: ScriptedStreams;
let client: RemoteClient;

beforeEach(() => {
  clock = new VirtualClock();
  network = new ScriptedStreams(clock);
  const ports = { transport: network, clock, random: { next: () => 0 } };
  client = connectLazilyOver(ports, endpoints, { timeoutMs });
});

const bytes = (text: string) => new Uint8Array(Buffer.from(text));
const put = (revision: number): WatchEvent => ({
  kind: "put",
  revision,
  record: {
    key: bytes("k"),
    value: bytes(String(revision)),
    createRevision: 1,
    modRevision: revision,
    version: revision,
    lease: 0,
  },
  previous: undefined,
});
const events = (id: number, ...revisions: number[]): WatchOutput => ({
  kind: "events",
  id,
  events: revisions.map(put),
  revision: revisions.at(-1) ?? 0,
  bytes: 10,
});
const say = (output: WatchOutput, to: OpenedStream = network.last) =>
  (to as OpenedStream<"watch">).stream.received(output, 10);
const lose = () => network.last.stream.ended({ kind: "lost", message: "cut" });
const creations = () =>
  network.last.sent.filter((input): input is WatchInput & { kind: "create" } => {
    return input.kind === "create";
  });
const revisionsOf = ({ value }: IteratorResult<WatchBatch, undefined>) =>
  value?.events.map(({ revision }) => revision);

/** Advances the clock until the next batch arrives. */
async function next(watch: Watch): Promise<readonly number[] | undefined> {
  const given = watch.next();
  const standing = follow(given);
  await clock.advanceUntil(() => standing().kind !== "pending");
  return revisionsOf(await given);
}

/** Makes the fake nodes confirm each watch at its requested revision. */
function serveFrom(revision: number): void {
  network.onSend = (stream, input) => {
    if (input.kind !== "create") return;
    const begins = input.startRevision === 0 ? revision : input.startRevision - 1;
    say({ kind: "created", id: input.id, revision: begins }, stream);
  };
}

describe("RemoteClient.watch", () => {
  it("requests the selected keys and reports the start revision", async () => {
    serveFrom(7);
    const one = client.watch("k", { previous: true, only: "delete" });
    const many = client.watch({ prefix: "a/" });
    const range = client.watch({ start: "b" }, { fromRevision: 3 });
    expect(await Promise.all([one.ready(), many.ready(), range.ready()])).toEqual([7, 7, 2]);
    const both = { previous: false, noPut: false, noDelete: false };
    expect(creations()).toMatchObject([
      { key: bytes("k"), rangeEnd: undefined, previous: true, noPut: true, noDelete: false },
      { key: bytes("a/"), rangeEnd: bytes("a0"), startRevision: 0, ...both },
      { key: bytes("b"), rangeEnd: new Uint8Array(0), startRevision: 3, ...both },
    ]);
    expect(network.opened).toHaveLength(1);
    expect([one.revision, range.revision]).toEqual([7, 2]);
  });

  it("delivers each batch to the right watch, and a progress update only after earlier batches", async () => {
    serveFrom(0);
    const [first, second] = [client.watch("k"), client.watch("l")];
    await clock.turn();
    say(events(1, 1, 2));
    say(events(2, 3));
    say({ kind: "progress", id: 1, revision: 9 });
    await clock.turn();
    expect(first.revision).toBe(0);
    expect(await next(first)).toEqual([1, 2]);
    expect(first.revision).toBe(9);
    expect(await next(second)).toEqual([3]);
    say({ kind: "progress", id: 2, revision: 12 });
    await clock.turn();
    expect(second.revision).toBe(12);
  });

  it("resumes on another node without gaps or duplicates", async () => {
    serveFrom(4);
    const watch = client.watch("k");
    await watch.ready();
    say(events(1, 5));
    say(events(1, 6));
    await clock.turn();
    lose();
    await clock.advance(100);
    expect(network.opened.map(({ address }) => address)).toEqual(endpoints.slice(0, 2));
    expect(creations()).toMatchObject([{ id: 2, startRevision: 7 }]);
    say(events(2, 5, 6, 7)); // a node that resends old events
    say(events(1, 99)); // for an obsolete watch id
    expect([await next(watch), await next(watch), await next(watch)]).toEqual([[5], [6], [7]]);
    expect(watch.revision).toBe(7);
  });

  it("resumes after the last progress revision", async () => {
    serveFrom(4);
    const watch = client.watch("k");
    await watch.ready();
    say({ kind: "progress", id: 1, revision: 40 });
    await clock.turn();
    lose();
    await clock.advance(100);
    expect(creations()).toMatchObject([{ startRevision: 41 }]);
    expect(watch.revision).toBe(40);
  });

  it("fails instead of skipping events if a node starts at too high a revision", async () => {
    const watch = client.watch("k", { fromRevision: 5 });
    await clock.turn();
    say({ kind: "created", id: 1, revision: 9 });
    await expect(watch.next()).rejects.toMatchObject({ code: "INVALID_RESPONSE" });
    await expect(watch.ready()).rejects.toMatchObject({ code: "INVALID_RESPONSE" });
  });

  it("delivers buffered events before COMPACTED, without affecting other watches", async () => {
    serveFrom(0);
    const [watch, other] = [client.watch("k"), client.watch("k")];
    await clock.turn();
    say(events(1, 1));
    const message = "the oldest revision left is 50";
    say({ kind: "canceled", id: 1, code: 10_007, message, oldestRevision: 50 });
    say(events(2, 1));
    expect(await next(watch)).toEqual([1]);
    await expect(watch.next()).rejects.toMatchObject({
      code: "COMPACTED",
      message,
      oldestRevision: 50,
    });
    expect(await watch.next()).toEqual({ done: true, value: undefined });
    expect(await next(other)).toEqual([1]);
    expect(network.opened).toHaveLength(1);
  });

  it("resumes automatically after the node's buffer overflows", async () => {
    serveFrom(0);
    const watch = client.watch("k");
    await clock.turn();
    say(events(1, 1));
    say({ kind: "canceled", id: 1, code: 5_001, message: "too slow" });
    await clock.advance(200);
    expect(creations()).toMatchObject([{ id: 1 }, { id: 2, startRevision: 2 }]);
    say(events(2, 2));
    expect([await next(watch), await next(watch)]).toEqual([[1], [2]]);
  });

  it("moves all watches off a node that is shutting down", async () => {
    serveFrom(0);
    const watches = [client.watch("k"), client.watch("l")];
    await Promise.all(watches.map((watch) => watch.ready()));
    say({ kind: "canceled", id: 1, code: 4_005, message: "shutting down" });
    await clock.advance(100);
    expect(network.opened).toHaveLength(2);
    expect(creations()).toMatchObject([{ startRevision: 1 }, { startRevision: 1 }]);
  });

  it("lets a slow consumer catch up from the history without delaying other watches", async () => {
    serveFrom(0);
    const [slow, fast] = [client.watch("k"), client.watch("k")];
    await clock.turn();
    for (let revision = 1; revision <= 1_001; revision += 1) {
      say(events(1, revision));
      say(events(2, revision));
      expect(await next(fast)).toEqual([revision]);
    }
    expect(network.last.sent.filter(({ kind }) => kind === "cancel")).toEqual([
      { kind: "cancel", id: 1 },
    ]);
    for (let revision = 1; revision <= 999; revision += 1) {
      expect(revisionsOf(await slow.next())).toEqual([revision]);
    }
    expect(creations()).toHaveLength(2);
    expect(await next(slow)).toEqual([1_000]);
    expect(creations().at(-1)).toMatchObject({ id: 3, startRevision: 1_001 });
    say(events(3, 1_001));
    expect(await next(slow)).toEqual([1_001]);
  });

  it("does not reconnect while every watch is waiting for its consumer to catch up", async () => {
    serveFrom(0);
    const slow = client.watch("k");
    await clock.turn();
    for (let revision = 1; revision <= 1_000; revision += 1) say(events(1, revision));
    await clock.turn();
    lose();
    await clock.advance(60_000);
    expect(network.opened).toHaveLength(1);
    for (let revision = 1; revision <= 1_000; revision += 1) await slow.next();
    await clock.advance(100);
    expect(creations()).toMatchObject([{ startRevision: 1_001 }]);
  });

  it("requests a progress update from a silent node and switches nodes if none arrives", async () => {
    serveFrom(3);
    const watch = client.watch("k");
    await watch.ready();
    await clock.advance(6_000);
    expect(network.last.sent).toContainEqual({ kind: "progress", id: 1 });
    say({ kind: "progress", id: 1, revision: 3 });
    await clock.advance(9_000);
    expect(network.opened).toHaveLength(1);
    await clock.advance(5_000);
    expect(network.opened[0]?.canceled()).toBe(true);
    expect(network.opened.length).toBeGreaterThan(1);
  });

  it("waits indefinitely for a node, reports why it is waiting, and then resumes", async () => {
    serveFrom(3);
    const watch = client.watch("k");
    await watch.ready();
    network.onOpen = ({ stream }) => stream.ended({ kind: "unreachable", message: "down" });
    lose();
    const later = client.watch("l"); // `ready` is never called, so no timeout applies
    const ends = [watch, later].map((each) => follow(each.next()));
    await clock.advance(3_600_000);
    for (const end of ends) expect(end().kind).toBe("pending");
    expect(watch.refusal).toMatchObject({ code: "CLUSTER_UNAVAILABLE" });
    expect(watch.refusal?.message).toMatch(
      /^no node has served this watch for 3[56]\d{5} ms; last error: down$/,
    );
    network.onOpen = () => undefined;
    await clock.advance(2_000);
    expect(creations()).toMatchObject([{ startRevision: 4 }, { startRevision: 0 }]);
    say({ kind: "created", id: creations()[0]!.id, revision: 3 });
    await clock.turn();
    expect(watch.refusal).toBeUndefined();
    client.close();
  });

  it("fails after its own timeoutMs without affecting other watches", async () => {
    serveFrom(3);
    const patient = client.watch("k");
    const watch = client.watch("l", { timeoutMs: 500 });
    await watch.ready();
    network.onOpen = ({ stream }) => stream.ended({ kind: "unreachable", message: "down" });
    lose();
    const ends = [watch, patient].map((each) => follow(each.next()));
    await clock.advance(490);
    for (const end of ends) expect(end().kind).toBe("pending");
    await clock.advance(20);
    expect(ends[0]!()).toMatchObject({ code: "CLUSTER_UNAVAILABLE" });
    expect(ends[1]!().kind).toBe("pending");
    client.close();
  });

  it("rejects an invalid timeoutMs", () => {
    for (const wrong of [0, -1, Number.NaN]) {
      expect(() => client.watch("k", { timeoutMs: wrong })).toThrow(
        "timeoutMs must be greater than 0",
      );
    }
  });

  it("fails after the client's timeout if ready() is awaited and no node responds", async () => {
    network.onOpen = ({ stream }) => stream.ended({ kind: "unreachable", message: "down" });
    const watches = [client.watch("k"), client.watch("l", { fromRevision: 2 })];
    const ends = watches.flatMap((watch) => [follow(watch.ready()), follow(watch.next())]);
    await clock.advance(timeoutMs + 100);
    for (const end of ends) expect(end()).toMatchObject({ code: "CLUSTER_UNAVAILABLE" });
    expect(clock.pending).toBe(0);
    network.onOpen = () => undefined;
    serveFrom(5);
    expect(await client.watch("k").ready()).toBe(5);
  });

  it.each(["break", "throw", "signal", "close"])("releases the watch on %s", async (how) => {
    serveFrom(0);
    const abort = new AbortController();
    const watch = client.watch("k", { signal: abort.signal });
    const loop = async () => {
      for await (const _ of watch) {
        if (how === "break") break;
        if (how === "throw") throw new Error("out");
        if (how === "signal") abort.abort(new Error("out"));
        else void client.close();
      }
      return "over";
    };
    const ended = loop().catch((error: Error) => error.message);
    await clock.turn();
    say(events(1, 1));
    expect(await ended).toBe(how === "throw" || how === "signal" ? "out" : "over");
    await clock.advance(1_000);
    expect(network.last.canceled()).toBe(true);
    expect([network.opened.length, clock.pending]).toEqual([1, 0]);
    if (how === "close") expect(() => client.watch("k")).toThrow(/closed/);
  });

  it.each([
    { name: "an empty range", selection: { start: "b", end: "a" } },
    { name: "an invalid selection", selection: 7 as unknown as string },
    { name: "revision 0", selection: "k", fromRevision: 0 },
  ])("rejects $name synchronously", ({ selection, ...options }) => {
    let error: unknown;
    try {
      client.watch(selection, options);
    } catch (thrown) {
      error = thrown;
    }
    expect(isEngineError(error, "INVALID_REQUEST")).toBe(true);
    expect(network.opened).toEqual([]);
  });
});
