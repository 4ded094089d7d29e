// @group processes
import { renameSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { connect } from "../../src/client/index.ts";
import { listen } from "../../src/coordination/channel/listen.ts";
import { channel, type Subscription } from "../../src/coordination/index.ts";
import { EmbeddedEngine } from "../../src/host/embedded-engine.ts";
import { HostElection } from "../../src/host/shared/host-election.ts";
import { SharedEngine } from "../../src/host/shared/shared-engine.ts";
import { engineIn, temporaryDirectory } from "./engine-in.ts";
import { engineKinds } from "./engine-kinds.ts";
import { threeEngines } from "./three-engines.ts";

const message = (value: unknown) => ({ kind: "message", value });
const missed = { kind: "missed" };

async function take<Event>(events: Subscription<Event>, count = 1) {
  const taken = [];
  while (taken.length < count) taken.push((await events.next()).value);
  return taken;
}

async function inMemory(settings = {}) {
  const engine = await EmbeddedEngine.startInMemory(settings);
  onTestFinished(() => engine.close());
  return engine;
}

describe.each(engineKinds)("a channel of an $name", ({ start }) => {
  it("delivers JSON and bytes without a write, and ends with the engine", async () => {
    const engine = await start();
    const news = channel(engine.client(), "news");
    const logLength = async () => (await engine.admin.status()).lastLogIndex;
    const before = await logLength();
    expect(before).toBeGreaterThan(0);
    expect(await news.publish("too early")).toBe(0);
    const events = await news.subscribe();
    const bytes = new Uint8Array([0, 255]);
    const published = [news.publish({ text: "é😀" }), news.publish(bytes), news.publish(null)];
    bytes[0] = 1;
    expect(await Promise.all(published)).toEqual([1, 1, 1]);
    const values = [{ text: "é😀" }, new Uint8Array([0, 255]), null];
    expect(await take(events, 3)).toEqual(values.map(message));
    expect(await logLength()).toBe(before);
    const pending = events.next();
    await engine.close();
    expect(await pending).toEqual({ done: true, value: undefined });
    const refusal = { code: "CLOSED", outcome: "rejected" };
    await expect(news.publish(1)).rejects.toMatchObject(refusal);
    await expect(news.subscribe()).rejects.toMatchObject(refusal);
  });
});

describe("a channel", () => {
  it("matches by prefix, and counts each open subscription", async () => {
    const client = (await inMemory()).client();
    await using all = await channel(client, "room/").subscribe({ prefix: true });
    const one = await channel(client, "room/1").subscribe();
    const publish = (name: string) => channel(client, name).publish(name);
    const names = ["room/1", "room/10", "room", "room/"];
    expect(await Promise.all(names.map(publish))).toEqual([2, 1, 0, 1]);
    expect(await take(one)).toEqual([message("room/1")]);
    const expected = ["room/1", "room/10", "room/"].map((at) => ({ ...message(at), channel: at }));
    expect(await take(all, 3)).toEqual(expected);
    await one.return?.();
    expect(await publish("room/1")).toBe(1);
  });

  it("calls the listeners of different channels in the order of the messages", async () => {
    const client = (await inMemory()).client();
    const heard: unknown[] = [];
    for (const name of ["a", "b"])
      await listen(
        client,
        name,
        {},
        (event) => event.kind === "message" && heard.push(event.value),
      );
    await using last = await channel(client, "last").subscribe();
    for (const [at, name] of ["a", "b", "b", "a", "last"].entries())
      void channel(client, name).publish(at);
    await take(last);
    expect(heard).toEqual([0, 1, 2, 3]);
  });

  it.each([
    { limit: "count", count: 30_000, value: (at: number) => at },
    { limit: "size", count: 20, value: (at: number) => `${at}`.padEnd(1_000_000) },
  ])("gives only the slow consumer a gap at the limit on $limit", async ({ count, value }) => {
    const ticks = channel((await inMemory()).client(), "ticks");
    await using slow = await ticks.subscribe();
    await using fast = await ticks.subscribe();
    const numbers = Array.from({ length: count }, (_, at) => at);
    const taken = take(fast, count);
    await Promise.all(numbers.map((at) => ticks.publish(value(at))));
    expect((await taken).map((event) => Number(event.value))).toEqual(numbers);
    expect(await take(slow)).toEqual([missed]);
    const first = Number((await take(slow))[0].value);
    const rest = await take(slow, count - first - 1);
    expect(rest.map((event) => Number(event.value))).toEqual(numbers.slice(first + 1));
  });

  it.each([
    [new Uint8Array(2 ** 20 + 1), /has 1048577 bytes; the limit is 1048576/],
    [undefined, /but it is undefined/],
    [{ tags: new Set() }, /but "tags" is of type Set/],
    [{ image: new Uint8Array(1) }, /but "image" is of type Uint8Array/],
  ])("refuses a value that it cannot carry (%#)", async (value, why) => {
    const news = channel((await inMemory()).client(), "news");
    const refusal = { code: "INVALID_REQUEST", message: expect.stringMatching(why) };
    await expect(news.publish(value)).rejects.toMatchObject(refusal);
    expect(await news.publish(new Uint8Array(2 ** 20))).toBe(0);
  });

  it.each(["", "é".repeat(513), "\ud800"])("refuses an invalid name (%#)", async (name) => {
    const client = (await inMemory()).client();
    expect(() => channel(client, name)).toThrow(/the name of (a|the) channel/);
  });

  it("refuses a message once 64 MiB are waiting, and delivers the others", async () => {
    const news = channel((await inMemory()).client(), "n");
    const value = new Uint8Array(2 ** 20 - 1);
    const published = Array.from({ length: 65 }, () => news.publish(value));
    await expect(published.pop()).rejects.toMatchObject({ code: "RATE_LIMITED" });
    expect(await Promise.all(published)).toEqual(Array(64).fill(0));
  });

  it("does not send a message whose signal aborts first, and ends a subscription with its signal", async () => {
    const news = channel((await inMemory()).client(), "news");
    const [first, second] = [new AbortController(), new AbortController()];
    const events = await news.subscribe({ signal: second.signal });
    const aborted = news.publish(1, { signal: first.signal });
    first.abort("no");
    await expect(aborted).rejects.toBe("no");
    await news.publish(2);
    expect(await take(events)).toEqual([message(2)]);
    second.abort("enough");
    await expect(events.next()).rejects.toBe("enough");
  });

  it("takes a promise of the client, and options that are null", async () => {
    const starting = inMemory().then((engine) => engine.client());
    const news = channel(starting, "news");
    const unset = { signal: null, timeoutMs: null };
    await using events = await news.subscribe(unset);
    await news.publish(1, unset);
    expect(await take(events)).toEqual([message(1)]);
  });

  it("works on a node that serves only eventual reads", async () => {
    const engine = await inMemory({ defaultConsistency: "eventual", allowClientOverride: false });
    expect(await channel(engine.client(), "news").publish(1)).toBe(0);
  });

  it.each([false, true])("reports a takeover as a gap (inThread: %s)", async (inThread) => {
    const dataDir = temporaryDirectory();
    const host = await engineIn(dataDir);
    const guest = await HostElection.open({ dataDir, inThread });
    onTestFinished(() => guest.close());
    const news = channel(guest.client(), "news");
    await using events = await news.subscribe();
    void channel(host.client(), "news").publish("last words");
    expect(await take(events)).toEqual([message("last words")]);
    await news.publish(1);
    expect(await take(events)).toEqual([message(1)]);
    await host.close();
    expect(await take(events)).toEqual([missed]);
    expect(await news.publish(2)).toBe(1);
    expect(await take(events)).toEqual([message(2)]);
  });

  it.each([EmbeddedEngine, SharedEngine])("ends with the failure of its $name", async (kind) => {
    const root = temporaryDirectory();
    await using engine = await kind.start(join(root, "data"));
    const events = await channel(engine.client(), "news").subscribe();
    renameSync(join(root, "data"), join(root, "moved"));
    await expect(events.next()).rejects.toMatchObject({ code: "DATA_DIR_LOST" });
  });

  it("reports a change of leader as a gap on every member", async () => {
    await using cluster = await threeEngines([1, 2, 3].map(() => temporaryDirectory()));
    await using remote = await connect(cluster.addresses);
    const [leader, follower] = [await cluster.leader(), await cluster.follower()];
    const clients = [remote, ...cluster.engines.map((engine) => engine.client())];
    const all = await Promise.all(clients.map((client) => channel(client, "news").subscribe()));
    await leader.admin.transferLeadership(follower.identity.nodeId);
    for (const events of all) expect(await take(events)).toEqual([missed]);
    for (const [at, client] of clients.entries()) await channel(client, "news").publish(at);
    for (const events of all) expect(await take(events, 4)).toEqual([0, 1, 2, 3].map(message));
  });
});

describe("a channel over connect", () => {
  async function served() {
    const engine = await engineIn(temporaryDirectory(), { listen: "127.0.0.1:0" });
    return { engine, address: engine.address };
  }

  it.each([true, false])(
    "sends its waiting messages before the client closes (session: %s)",
    async (session) => {
      const { engine, address } = await served();
      await using events = await channel(engine.client(), "news").subscribe();
      const client = await connect([address], { session });
      const own = await channel(client, "news").subscribe();
      const values = Array.from({ length: 2_500 }, (_, at) => at);
      const published = Promise.all(values.map((value) => channel(client, "news").publish(value)));
      await client.close();
      await published;
      expect(await take(events, values.length)).toEqual(values.map(message));
      expect(await own.next()).toEqual({ done: true, value: undefined });
    },
  );

  it("goes by the permissions for the channel's name", async () => {
    const { engine, address } = await served();
    const { auth } = engine;
    await auth.addUser("root", { password: "root password" });
    await auth.grantRole("root", "root");
    await auth.addUser("ann", { password: "ann's password" });
    await auth.addRole("chat");
    await auth.grantRole("ann", "chat");
    await auth.grantPermission("chat", "readwrite", { channel: "chat/1" });
    await auth.grantPermission("chat", "read", { prefix: "_coordination/channel/news%2F" });
    await auth.enable();
    await using ann = await connect([address], { user: "ann", password: "ann's password" });
    const denied = { code: "PERMISSION_DENIED", outcome: "rejected" };
    await using news = await channel(ann, "news/").subscribe({ prefix: true });
    await using chat = await channel(ann, "chat/1").subscribe();
    await expect(channel(ann, "chat/10").subscribe()).rejects.toMatchObject(denied);
    await expect(channel(ann, "chat/1").subscribe({ prefix: true })).rejects.toMatchObject(denied);
    const [refused, allowed] = [
      channel(ann, "news/1").publish(1),
      channel(ann, "chat/1").publish(2),
    ];
    await expect(refused).rejects.toMatchObject(denied);
    expect(await allowed).toBe(1);
    expect(await take(chat)).toEqual([message(2)]);

    await auth.revokePermission("chat", { channel: "chat/1" });
    await channel(engine.client(), "chat/1").publish("secret");
    await expect(chat.next()).rejects.toMatchObject(denied);
    expect(await take(news)).toEqual([missed]);
  });
});
