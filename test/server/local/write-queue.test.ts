import { describe, expect, it, vi } from "vitest";
import { EngineError } from "../../../src/base/errors.ts";
import type { AbstractKvClient } from "../../../src/client/api/kv/abstract-kv-client.ts";
import { writeOutcome } from "../../../src/client/api/kv/encoding-client.ts";
import type { KvWriteOutcome, WriteOptions } from "../../../src/client/api/kv/kv-port.ts";
import { ClientSession } from "../../../src/client/index.ts";
import { HostSession } from "../../../src/member/server/local/host-session.ts";
import { WriteQueue } from "../../../src/member/server/local/write-queue.ts";
import { encodePut } from "../../../src/wire/codec/put-command.ts";
import { Slab } from "../../../src/wire/codec/slab.ts";
import { follow, StoreBed } from "../../coordination/bed/index.ts";

const lost = () => new EngineError("OUTCOME_UNKNOWN", "the host closed the connection");
const overloaded = () => new EngineError("RATE_LIMITED", "too many writes are pending");
const unreachable = () => new EngineError("CONNECTION_TIMEOUT", "no connection");
const closed = () => new EngineError("CLOSED", "the engine is closed");

interface Attempt {
  readonly options: WriteOptions;
  /** Applies the write without responding. */
  apply(): Promise<KvWriteOutcome>;
  succeed(more?: Partial<KvWriteOutcome>): Promise<void>;
  fail(error: unknown): void;
}

/** A queue whose attempts stay in flight until the test ends them. Probes reach the store at once. */
function setUp(exactlyOnce = true) {
  const bed = new StoreBed();
  const client = bed.client();
  const tick = (ms = 50) => bed.clock.advance(ms);
  const route = () => {
    const attempts = new Map<string, Attempt>();
    const carry = (command: Uint8Array, options: WriteOptions) =>
      new Promise<KvWriteOutcome>((resolve, reject) => {
        const name = /<(\w+)>/.exec(Buffer.from(command).toString("latin1"))![1]!;
        const end = (settle: () => void) => attempts.delete(name) && settle();
        const apply = async () => {
          const outcome = follow(client.carry(command));
          await tick();
          if (outcome.error) throw outcome.error;
          return outcome.value!;
        };
        attempts.set(name, {
          options,
          apply,
          succeed: async (more) => {
            const outcome = await apply();
            end(() => resolve({ ...outcome, ...more }));
            await tick();
          },
          fail: (error) => end(() => reject(error)),
        });
      });
    return {
      carry,
      names: () => [...attempts.keys()].join(""),
      of: (n: string) => attempts.get(n)!,
    };
  };
  const [socket, host] = [route(), route()];
  const engine = {
    hosted: undefined as AbstractKvClient | undefined,
    isClosed: false,
    exactlyOnce,
  };
  const timing = { untilMs: Number.NEGATIVE_INFINITY, blocks: 0 };
  const queue = new WriteQueue({
    clock: client.clock,
    engine,
    socket: { write: (command, finish, options) => socket.carry(command, options!).then(finish) },
    session: new HostSession({
      client,
      clock: client.clock,
      isHost: () => engine.hosted !== undefined,
      acrossTakeover: (open) => open(),
      onLasting: () => undefined,
    }),
    timeoutMs: 5_000,
    pausedUntilMs: () => timing.untilMs,
    caller: timing,
  });
  const commandOf = (name: string) =>
    encodePut(new Slab(), Buffer.from("key"), Buffer.from(`<${name}>`));
  const put = (name: string, options?: WriteOptions) =>
    follow(queue.add(commandOf(name), ({ revision }) => revision, options));
  const putAll = async (names: string) => {
    const puts = [...names].map((name) => put(name));
    await tick();
    return puts;
  };
  const becomeHost = () => (engine.hosted = { carry: host.carry } as AbstractKvClient);
  return { bed, client, queue, socket, host, timing, tick, commandOf, put, putAll, becomeHost };
}

describe("WriteQueue", () => {
  it("sends writes without waiting for earlier ones, each only once", async () => {
    const { socket, putAll } = setUp();
    await putAll("abc");
    expect(socket.names()).toBe("abc");
    expect(socket.of("c").options).toMatchObject({ keepsOrder: true, sendsOnce: true });
  });

  it("gives a repeatable write the timeout of the session writes around it", async () => {
    const { socket, tick, put, putAll } = setUp();
    await putAll("a");
    put("b", { isRepeatable: true });
    await tick();
    expect(socket.of("b").options.timeoutMs).toBe(socket.of("a").options.timeoutMs);
  });

  it("resends a repeatable write although a later one may have passed it", async () => {
    const { socket, tick, put } = setUp();
    for (const name of "ab") put(name, { isRepeatable: true });
    await tick();
    socket.of("b").fail(lost());
    socket.of("a").fail(unreachable());
    await tick();
    expect(socket.names()).toBe("a");
  });

  it("resends a write although a repeatable one may have passed it", async () => {
    const { socket, tick, put } = setUp(false);
    put("a");
    put("b", { isRepeatable: true });
    await tick();
    socket.of("b").fail(lost());
    socket.of("a").fail(unreachable());
    await tick();
    expect(socket.names()).toBe("a");
  });

  it("resends only the unapplied writes after a host's death, in order and before newer ones", async () => {
    const { bed, socket, tick, put, putAll } = setUp();
    const puts = await putAll("abcd");
    await socket.of("a").apply();
    for (const name of "dbca") socket.of(name).fail(name === "d" ? unreachable() : lost());
    await tick(0);
    puts.push(put("e"));
    await tick(100);
    expect(socket.names()).toBe("b");
    expect(socket.of("b").options.sendsOnce).toBe(false);

    await socket.of("b").succeed();
    expect(socket.names()).toBe("cde");
    for (const name of "cde") await socket.of(name).succeed();
    expect(puts.map(({ value }) => value)).toEqual([1, 2, 3, 4, 5]);
    expect(bed.machine.revision).toBe(5);
  });

  it("sends nothing after a refusal until the attempts in flight have ended", async () => {
    const { socket, tick, put, putAll } = setUp();
    await putAll("ab");
    socket.of("a").fail(overloaded());
    await tick();
    put("c");
    await tick(1_000);
    expect(socket.names()).toBe("b");
  });

  it.each(["acknowledged", "lost", "aborted"])(
    "rejects a refused write that a later one has passed, whose response was %s",
    async (response) => {
      const { socket, tick, put } = setUp();
      const controller = new AbortController();
      const first = put("a");
      put("b", { signal: controller.signal });
      await tick();
      socket.of("a").fail(overloaded());
      if (response === "acknowledged") await socket.of("b").succeed();
      else await socket.of("b").apply();
      if (response === "aborted") controller.abort();
      socket.of("b")?.fail(controller.signal.reason ?? lost());
      await tick(100);
      expect(first.error).toMatchObject({ code: "RATE_LIMITED", outcome: "rejected" });
      expect(socket.names()).toBe("");
    },
  );

  it("never applies a late copy of a write that it has sent again", async () => {
    const { bed, socket, tick, putAll } = setUp();
    await putAll("a");
    const late = socket.of("a");
    late.fail(lost());
    await tick(100);
    await late.apply();
    await socket.of("a").succeed();
    expect(bed.machine.revision).toBe(1);
  });

  it("sends a repeatable write in the session while an earlier write is in it", async () => {
    const { socket, tick, put } = setUp();
    const puts = [put("a"), put("b", { isRepeatable: true })];
    await tick();
    for (const name of "ab") socket.of(name).fail(lost());
    await tick(100);
    for (const name of "ab") await socket.of(name).succeed();
    expect(puts.map(({ value }) => value)).toEqual([1, 2]);
  });

  it("without a session, resends only the writes after the last one that may be applied", async () => {
    const { socket, tick, putAll } = setUp(false);
    const [a, b] = await putAll("abc");
    socket.of("a").fail(overloaded());
    socket.of("b").fail(lost());
    socket.of("c").fail(unreachable());
    await tick();
    expect(a!.error).toMatchObject({ outcome: "rejected" });
    expect(b!.error).toMatchObject({ outcome: "unknown" });
    expect(socket.names()).toBe("c");
  });

  it("waits for the writes in the socket before a new host calls its own engine", async () => {
    const { queue, socket, host, tick, put, putAll, becomeHost } = setUp();
    await putAll("ab");
    const hosted = becomeHost();
    expect(queue.beginDirect(hosted)).toBe(0);
    put("c");
    expect(host.names()).toBe("");
    for (const name of "ab") socket.of(name).fail(lost());
    await tick(100);
    expect(host.names()).toBe("abc");
    expect(queue.beginDirect(hosted)).toBeGreaterThan(0);
  });

  it("stays in the socket until a write has followed one that was given up there", async () => {
    const { queue, socket, tick, put, putAll, becomeHost } = setUp(false);
    await putAll("a");
    socket.of("a").fail(lost());
    await tick();
    const hosted = becomeHost();
    expect(queue.beginDirect(hosted)).toBe(0);
    put("b");
    await socket.of("b").succeed();
    expect(queue.beginDirect(hosted)).toBeGreaterThan(0);
  });

  it("sends the writes that its closing host has refused in the order of the calls", async () => {
    const { queue, socket, host, tick, commandOf, put, becomeHost } = setUp();
    const hosted = becomeHost();
    const [a, b] = [queue.beginDirect(hosted), queue.beginDirect(hosted)];
    follow(queue.takeBack(b, commandOf("b"), writeOutcome, undefined, closed()));
    expect(queue.beginDirect(hosted)).toBe(0);
    put("c");
    await tick();
    expect(socket.names()).toBe("");
    follow(queue.takeBack(a, commandOf("a"), writeOutcome, undefined, closed()));
    await tick();
    await socket.of("a").succeed();
    expect([socket.names(), host.names()]).toEqual(["bc", ""]);
  });

  it("lets no direct write pass a reserved one whose session may have expired", async () => {
    const { client, queue, host, tick, commandOf, becomeHost } = setUp();
    const hosted = becomeHost();
    follow(queue.reserve().carry(commandOf("a")));
    await tick();
    await host.of("a").succeed();
    const nowMs = client.clock.nowMs();
    const blocked = vi.spyOn(client.clock, "nowMs").mockReturnValue(nowMs + 29_000);
    follow(queue.reserve().carry(commandOf("b")));
    blocked.mockRestore();
    expect([host.names(), queue.beginDirect(hosted)]).toEqual(["", 0]);

    await tick();
    host.of("b").fail(new EngineError("SESSION_EXPIRED", "the session does not exist"));
    await tick();
    await host.of("b").succeed();
    expect(queue.beginDirect(hosted)).toBeGreaterThan(0);
  });

  it("holds direct writes back while a session that could not be confirmed has a write in flight", async () => {
    const { queue, host, tick, commandOf, becomeHost } = setUp();
    const hosted = becomeHost();
    using _ = vi.spyOn(ClientSession.prototype, "mayHaveExpired", "get").mockReturnValue(true);
    follow(queue.reserve().carry(commandOf("a")));
    await tick();
    expect([host.names(), queue.beginDirect(hosted)]).toEqual(["a", 0]);
    await host.of("a").succeed();
    expect(queue.beginDirect(hosted)).toBeGreaterThan(0);
  });

  it("reports an outage, not its own expired session, if no time is left to resend a write", async () => {
    const { socket, tick, put } = setUp();
    const a = put("a", { timeoutMs: 200 });
    await tick(250);
    socket.of("a").fail(new EngineError("SESSION_EXPIRED", "the session does not exist"));
    await tick();
    expect(a.error).toMatchObject({ code: "CLUSTER_UNAVAILABLE", outcome: "rejected" });
  });

  it("does not fail a write for an attempt to open the session that began before it", async () => {
    const { client, socket, tick, put } = setUp();
    const opening = Promise.withResolvers<ClientSession>();
    vi.spyOn(client, "openSession").mockReturnValueOnce(opening.promise);
    const early = put("a");
    await tick(29_000);
    const late = put("b");
    opening.reject(unreachable());
    await tick();
    expect([early.error?.outcome, late.error, socket.names()]).toEqual([
      "rejected",
      undefined,
      "b",
    ]);
  });

  it("times out and aborts waiting writes, and never sends them", async () => {
    const { socket, tick, put, putAll } = setUp();
    await putAll("a");
    socket.of("a").fail(unreachable());
    await tick();
    const controller = new AbortController();
    const [b, c] = [put("b", { timeoutMs: 200 }), put("c", { signal: controller.signal })];
    put("d");
    controller.abort();
    await tick(250);
    expect(b.error).toMatchObject({ code: "CONNECTION_TIMEOUT", outcome: "rejected" });
    expect(c.error).toBe(controller.signal.reason);
    await socket.of("a").succeed();
    expect(socket.names()).toBe("d");
  });

  it.each(["pause", "block", "nothing"])("restarts a default timeout after a %s", async (event) => {
    const { bed, socket, timing, tick, put, putAll } = setUp(false);
    await putAll("a");
    socket.of("a").fail(unreachable());
    await tick();
    const waiting = put("b");
    await tick(4_000);
    if (event === "pause") timing.untilMs = bed.clock.nowMs();
    if (event === "block") timing.blocks += 1;
    await tick(2_000);
    expect(waiting.error !== undefined).toBe(event === "nothing");
    await tick(5_000);
    expect(waiting.error).toMatchObject({ outcome: "rejected" });
  });

  it("keeps at most 1,000 writes in flight", async () => {
    const { socket, tick, put } = setUp();
    for (let count = 0; count < 1_000; count++) put(`w${count}`);
    put("last");
    await tick();
    expect(socket.of("last")).toBeUndefined();
    await socket.of("w0").succeed();
    expect(socket.of("last")).toBeDefined();
  });

  it("lets the writes in flight end after a large result, which may have filled the session", async () => {
    const { socket, put, putAll } = setUp();
    await putAll("ab");
    await socket.of("a").succeed({ detailBytes: 1_000_000 });
    put("c");
    expect(socket.names()).toBe("b");
    await socket.of("b").succeed();
    expect(socket.names()).toBe("c");
  });
});
