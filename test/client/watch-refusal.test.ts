import { beforeEach, describe, expect, it } from "vitest";
import type { RemoteClient } from "../../src/client/index.ts";
import type { WatchInput } from "../../src/client/protocol/watch-messages.ts";
import { connectLazilyOver } from "../../src/client/remote/connect.ts";
import { follow } from "../../src/member/node/driver/testing/outcome.ts";
import { VirtualClock } from "../../src/member/node/driver/testing/virtual-clock.ts";
import { type OpenedStream, ScriptedStreams } from "./scripted-streams.ts";

const timeoutMs = 4_000;
const nodes = ["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"];

/** Fake nodes with a limit on watches. Canceling a watch frees its slot. */
class LimitedNodes {
  readonly clock = new VirtualClock();
  readonly network = new ScriptedStreams(this.clock);
  readonly room = new Map<string, number>(nodes.map((address) => [address, 0]));
  /** The time and node of each create request. */
  readonly asked: { readonly key: string; readonly address: string; readonly atMs: number }[] = [];
  readonly #taken = new Map<string, Set<number>>();
  readonly #startMs = this.clock.nowMs();

  constructor() {
    this.network.onSend = (stream, input) => this.#received(stream as OpenedStream<"watch">, input);
  }

  client(endpoints: readonly string[]): RemoteClient {
    const ports = { transport: this.network, clock: this.clock, random: { next: () => 0 } };
    return connectLazilyOver(ports, endpoints, { timeoutMs });
  }

  #received({ address, stream }: OpenedStream<"watch">, input: WatchInput): void {
    const taken = this.#taken.get(address) ?? new Set();
    this.#taken.set(address, taken);
    const { id } = input;
    if (input.kind === "cancel") taken.delete(id);
    if (input.kind === "progress") stream.received({ kind: "progress", id, revision: 7 }, 10);
    if (input.kind !== "create") return;
    const atMs = this.clock.nowMs() - this.#startMs;
    this.asked.push({ key: Buffer.from(input.key).toString(), address, atMs });
    if (taken.size >= (this.room.get(address) ?? 0)) {
      stream.received({ kind: "canceled", id, code: 4_004, message: "2 watches are open" }, 10);
      return;
    }
    taken.add(id);
    stream.received({ kind: "created", id, revision: 7 }, 10);
  }
}

describe("a watch rejected for lack of capacity", () => {
  let rooms: LimitedNodes;

  beforeEach(() => {
    rooms = new LimitedNodes();
  });

  it("moves to a node with capacity, while other watches stay put", async () => {
    rooms.room.set("127.0.0.1:1", 2).set("127.0.0.1:3", 1);
    const client = rooms.client(nodes);
    await Promise.all([client.watch("a").ready(), client.watch("b").ready()]);
    const third = client.watch("c");
    const standing = follow(third.ready());
    await rooms.clock.advance(10);
    expect(third.refusal).toMatchObject({ code: "RATE_LIMITED", message: "2 watches are open" });
    await rooms.clock.advance(500);
    expect(standing()).toMatchObject({ value: 7 });
    expect(third.refusal).toBeUndefined();
    expect(rooms.asked.filter(({ key }) => key === "c").map(({ address }) => address)).toEqual(
      nodes,
    );
    expect(rooms.asked).toHaveLength(5);
    expect(rooms.network.opened[0]?.canceled()).toBe(false);
  });

  it("is retried with backoff on the same stream if there is only one node", async () => {
    rooms.room.set("127.0.0.1:1", 2);
    const client = rooms.client(["127.0.0.1:1"]);
    const first = client.watch("a");
    await Promise.all([first.ready(), client.watch("b").ready()]);
    const third = client.watch("c");
    await rooms.clock.advance(1_000);
    const at = rooms.asked.slice(2).map(({ atMs }) => atMs);
    expect(at).toEqual([0, 25, 75, 175, 375, 775]);
    await first.return?.();
    await rooms.clock.advance(1_000);
    expect(await third.ready()).toBe(7);
    expect(rooms.network.opened).toHaveLength(1);
  });

  it("rejects ready() and next() after the client's timeout, and leaves no timers", async () => {
    rooms.room.set("127.0.0.1:2", 1);
    const client = rooms.client(nodes.slice(0, 2));
    const first = client.watch("a");
    await rooms.clock.advance(100);
    const second = client.watch("b");
    const ends = [follow(second.ready()), follow(second.next())];
    await rooms.clock.advance(timeoutMs + 10);
    for (const end of ends) expect(end()).toMatchObject({ code: "RATE_LIMITED" });
    await expect(second.ready()).rejects.toThrow(/had capacity .* 2 watches are open/);
    expect(await first.ready()).toBe(7);
    const { length } = rooms.asked;
    await client.close();
    await rooms.clock.advance(60_000);
    expect([rooms.asked.length, rooms.clock.pending]).toEqual([length, 0]);
  });

  it("is retried for longer if it was already running before the connection broke", async () => {
    rooms.room.set("127.0.0.1:1", 1);
    const watch = rooms.client(["127.0.0.1:1"]).watch("a");
    await watch.ready();
    // The node still counts the watch from the dead connection.
    rooms.network.last.stream.ended({ kind: "lost", message: "cut" });
    await rooms.clock.advance(40_000);
    expect(watch.refusal).toMatchObject({ code: "RATE_LIMITED" });
    rooms.room.set("127.0.0.1:1", 2);
    await rooms.clock.advance(5_000);
    expect(watch.refusal).toBeUndefined();
    expect(rooms.network.last.canceled()).toBe(false);
    rooms.room.set("127.0.0.1:1", 0);
    rooms.network.last.stream.ended({ kind: "lost", message: "cut" });
    const end = follow(watch.next());
    await rooms.clock.advance(61_000);
    expect(end()).toMatchObject({ code: "RATE_LIMITED" });
  });

  it("leaves no timer if it is closed during backoff", async () => {
    const watch = rooms.client(["127.0.0.1:1"]).watch("a");
    await rooms.clock.advance(300);
    await watch.return?.();
    await rooms.clock.turn();
    expect(rooms.clock.pending).toBe(0);
  });
});
