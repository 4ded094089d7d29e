import { beforeEach, describe, expect, it } from "vitest";
import { Bed, type Stream } from "../../../test/etcd/bed.ts";
import { plain } from "../../../test/etcd/comparable.ts";
import { callerOf } from "../../../test/etcd/plain-users.ts";
import { ANONYMOUS, type Caller, PROGRAM } from "../../member/node/kv-node/caller.ts";
import {
  Auth,
  KV,
  Watch,
  type WatchCreateRequest,
  type WatchResponse,
} from "../../wire/proto/etcd.ts";

const [a, b] = [Buffer.from("a"), Buffer.from("b")];
const toLast = Uint8Array.of(0);

describe("the etcd Watch service", () => {
  let bed: Bed;
  let told: WatchResponse[];
  let stream: Stream<(typeof Watch.method.watch)["input"]>;
  const put = (key: Uint8Array) => bed.ask(KV.method.put, { key });
  /** Returns the responses received since the last call. */
  const news = async (): Promise<unknown[]> => {
    await bed.running.clock.advance(50);
    return told.splice(0).map(plain);
  };
  const create = (value: Partial<WatchCreateRequest>) => {
    stream.send({ requestUnion: { case: "createRequest", value: value as WatchCreateRequest } });
  };
  const progress = () => {
    stream.send({ requestUnion: { case: "progressRequest", value: {} } });
  };

  beforeEach(async () => {
    bed = await Bed.start();
    told = [];
    stream = bed.open(Watch.method.watch, (answer) => told.push(answer));
    await put(a);
  });

  it("confirms a watch with the current revision, and labels events with the last delivered one", async () => {
    await put(b);
    create({ key: a, rangeEnd: toLast, startRevision: 3n });
    expect(await news()).toMatchObject([
      { created: true, header: { revision: "3" } },
      { header: { revision: "3" }, events: [{ kv: { key: "b" } }] },
    ]);
    await put(a);
    expect(await news()).toMatchObject([{ header: { revision: "4" } }]);
  });

  it("batches the events of a busy stream and delivers each once", async () => {
    const watches = 150;
    for (let at = 0; at < watches; at++) create({ key: a });
    await news();
    for (let at = 0; at < 5; at++) {
      await put(a);
      await bed.running.clock.advance(2);
    }
    await bed.running.clock.advance(50);
    const revisionsOf = (id: number) =>
      told
        .filter(({ watchId }) => watchId === BigInt(id))
        .flatMap(({ events }) => events.map(({ kv }) => Number(kv?.modRevision)));
    for (let id = 0; id < watches; id++) expect(revisionsOf(id)).toEqual([3, 4, 5, 6, 7]);
    expect(told.length).toBeLessThanOrEqual(3 * watches);
  });

  it("reports stream-wide progress only on request", async () => {
    progress();
    expect(await news()).toEqual([]);
    create({ key: a });
    create({ key: b });
    await put(a);
    await news();
    await put(toLast);
    expect(await news()).toEqual([]);
    progress();
    expect(await news()).toMatchObject([{ watchId: "-1", events: [], header: { revision: "4" } }]);
    for (let i = 0; i < 3; i++) progress();
    expect(await news()).toMatchObject([{ watchId: "-1" }, { watchId: "-1" }]);
  });

  it("reports the progress of a new watch before anything is written", async () => {
    create({ key: a });
    progress();
    expect(await news()).toMatchObject([
      { created: true },
      { watchId: "-1", header: { revision: "2" } },
    ]);
  });

  it("reports the progress of a watch that finds no events in the history", async () => {
    create({ key: b, startRevision: 2n });
    progress();
    expect(await news()).toMatchObject([
      { created: true },
      { watchId: "-1", header: { revision: "2" } },
    ]);
  });

  it("reports progress at revision 1 of an empty store", async () => {
    bed = await Bed.start();
    stream = bed.open(Watch.method.watch, (answer) => told.push(answer));
    create({ key: a, startRevision: 1n, progressNotify: true });
    await bed.running.clock.advance(11_000);
    expect(await news()).toMatchObject([{ created: true }, { header: { revision: "1" } }]);
  });

  it("sends one response per revision until the stream is busy", async () => {
    create({ key: a });
    await news();
    for (let i = 0; i < 20; i++) void bed.begin(KV.method.put, { key: a });
    await bed.running.clock.advance(50);
    expect(told.map(({ events }) => events.length)).toEqual([1, 1, 1, 1, 1, 1, 1, 1, 12]);
  });

  it("omits the previous value only from the event at the compacted revision", async () => {
    for (let i = 0; i < 2; i++) await put(a);
    await bed.ask(KV.method.compact, { revision: 3n });
    create({ key: a, startRevision: 3n, prevKv: true });
    await bed.running.clock.advance(50);
    const events = told.flatMap((response) => response.events);
    expect(events.map(({ prevKv }) => prevKv?.modRevision)).toEqual([undefined, 3n]);
  });

  it("reports no progress while a watch's start revision is still in the future", async () => {
    create({ key: a });
    create({ key: a, startRevision: 9n, progressNotify: true });
    await news();
    progress();
    await bed.running.clock.advance(25_000);
    expect(await news()).toEqual([]);
  });

  it("creates and then cancels a watch on a compacted revision", async () => {
    for (let i = 0; i < 3; i++) await put(a);
    await bed.ask(KV.method.compact, { revision: 4n });
    create({ key: a, startRevision: 2n });
    expect(await news()).toMatchObject([
      { created: true, canceled: false, watchId: "0" },
      { canceled: true, watchId: "0", compactRevision: "4" },
    ]);
  });

  describe("after compaction has ended a watch", () => {
    const cancel = (watchId: bigint) => {
      stream.send({ requestUnion: { case: "cancelRequest", value: { watchId } } });
    };

    beforeEach(async () => {
      await put(a);
      await bed.ask(KV.method.compact, { revision: 3n });
      create({ key: a, startRevision: 2n, watchId: 1n });
      await news();
    });

    it("keeps its ID until the client cancels it, and confirms that once", async () => {
      for (const watchId of [1n, 0n, 0n]) create({ key: a, watchId });
      expect(await news()).toMatchObject([
        { watchId: "-1", cancelReason: expect.stringContaining("duplicate watch ID") },
        { watchId: "0" },
        { watchId: "2" },
      ]);
      cancel(1n);
      cancel(1n);
      create({ key: a, watchId: 1n });
      expect(await news()).toMatchObject([
        { watchId: "1", canceled: true, compactRevision: "0" },
        { watchId: "1", created: true, canceled: false },
      ]);
    });

    it("keeps only the latest 1,024 such IDs", async () => {
      for (let id = 2n; id <= 1_025n; id++) create({ key: a, startRevision: 2n, watchId: id });
      await news();
      cancel(1n);
      cancel(2n);
      expect(await news()).toMatchObject([{ watchId: "2", canceled: true }]);
    });
  });

  it.each([
    ["required revision has been compacted", { key: a, startRevision: -1n }],
    ["watcher range is empty", { key: b, rangeEnd: a }],
    ["duplicate watch ID provided on the WatchStream", { key: a, watchId: 7n }],
  ])("rejects a watch with the error: %s", async (reason, request) => {
    create({ key: a, watchId: 7n });
    await news();
    create(request);
    const cancelReason = expect.stringContaining(`mvcc: ${reason}`);
    expect(await news()).toMatchObject([
      { created: true, canceled: true, watchId: "-1", cancelReason },
    ]);
  });

  describe("with authentication enabled", () => {
    const [name, password] = ["root", "secret"];
    let failures: unknown[];

    beforeEach(async () => {
      failures = [];
      await bed.ask(Auth.method.userAdd, { name, password });
      await bed.ask(Auth.method.userGrantRole, { user: name, role: "root" });
      await bed.ask(Auth.method.authEnable, {});
    });

    const openAs = (caller: Caller): void => {
      const failed = (error: unknown) => failures.push(error);
      stream = bed.open(Watch.method.watch, (answer) => told.push(answer), { caller, failed });
    };

    it("rejects an anonymous watch", async () => {
      openAs(ANONYMOUS);
      create({ key: a });
      const cancelReason =
        "rpc error: code = InvalidArgument desc = etcdserver: user name is empty";
      expect(await news()).toMatchObject([{ created: true, canceled: true, cancelReason }]);
      expect(failures).toEqual([]);
    });

    it("keeps the login that it was opened with", async () => {
      openAs({ ...ANONYMOUS, forStream: () => PROGRAM });
      create({ key: a });
      expect(await news()).toMatchObject([{ created: true, canceled: false }]);
    });

    it("makes clients log in again, without losing their watches, when their token is invalidated", async () => {
      const login = await bed.ask(Auth.method.authenticate, { name, password });
      if (!("answer" in login)) throw new Error(login.text);
      openAs(callerOf(login.answer.token));
      create({ key: a });
      expect(await news()).toMatchObject([{ created: true, canceled: false }]);
      await bed.ask(Auth.method.userChangePassword, { name, password: "other" });
      create({ key: b });
      expect(await news()).toEqual([]);
      // This status makes the Go client reopen the stream with all its watches.
      expect(failures).toMatchObject([{ status: "UNAVAILABLE" }]);
    });
  });

  it("cancels a watch on request and ignores unknown watch IDs", async () => {
    create({ key: a });
    await news();
    for (const watchId of [5n, 0n]) {
      stream.send({ requestUnion: { case: "cancelRequest", value: { watchId } } });
    }
    await put(a);
    expect(await news()).toMatchObject([{ canceled: true, watchId: "0" }]);
  });

  it("splits a large response into consecutive fragments on request", async () => {
    for (const key of ["a", "b", "c", "d", "e"]) {
      await bed.ask(KV.method.put, { key: Buffer.from(key), value: new Uint8Array(700 * 1024) });
    }
    const all = { key: a, rangeEnd: toLast, prevKv: true };
    for (const fragment of [true, false, true]) create({ ...all, fragment });
    await news();
    await bed.ask(KV.method.deleteRange, all);
    await put(b);
    await bed.running.clock.advance(1_000);
    const answers = told.map(({ watchId, fragment, events }) => {
      return [Number(watchId), events.length, fragment];
    });
    const split = (watch: number) => [
      [watch, 2, true],
      [watch, 2, true],
      [watch, 1, false],
    ];
    const later = [0, 1, 2].map((watch) => [watch, 1, false]);
    expect(answers).toEqual([...split(0), [1, 5, false], ...split(2), ...later]);
    expect(new Set(told.slice(0, 7).map(({ header }) => header?.revision)).size).toBe(1);
  });

  it("transparently resumes a slow reader where it left off", async () => {
    create({ key: a });
    await news();
    const { node, clock } = bed.running;
    bed.unread = [];
    // Write enough to fill the connection and then overflow the watch's buffer.
    const value = new Uint8Array(64 * 1024);
    for (let i = 0; i < 400; i++) await bed.ask(KV.method.put, { key: a, value });
    expect(node.watchMetrics().watchesOverflowed).toBeGreaterThan(0);
    const taken = bed.unread;
    bed.unread = undefined;
    for (const onSent of taken) onSent();
    await clock.advance(5_000);
    const events = told.flatMap((answer) => answer.events);
    expect(events.map(({ kv }) => Number(kv?.modRevision))).toEqual(
      Array.from({ length: 400 }, (_, at) => 3 + at),
    );
    expect(told.some(({ canceled }) => canceled)).toBe(false);
  });
});
