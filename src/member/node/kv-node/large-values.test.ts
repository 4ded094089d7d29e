import { describe, expect, it, vi } from "vitest";
import { applyNext, bytes, put } from "../../../../test/kv/commands.ts";
import { PagedMachine } from "../../../../test/kv/paged-machine.ts";
import { encodePut } from "../../../wire/codec/put-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { kv } from "../driver/testing/kv-commands.ts";
import { resolved } from "../driver/testing/outcome.ts";
import { startLeader } from "../driver/testing/start-kv-node.ts";
import { VirtualClock } from "../driver/testing/virtual-clock.ts";
import { endOf, prefixed } from "../watch/testing/watched.ts";
import { WATCH_DEFAULTS } from "../watch/watch-bounds.ts";
import { WatchHub } from "../watch/watch-hub.ts";
import { scanAll } from "./long-answers.ts";

const MiB = 2 ** 20;
const largePut = (key: string) => encodePut(new Slab(), bytes(key), new Uint8Array(MiB));

function onDisk(keys: number) {
  const paged = new PagedMachine({ cacheBytes: MiB });
  for (let at = 0; at < keys; at++) applyNext(paged.machine, largePut(`k${10 + at}`));
  paged.restart();
  return { store: paged.machine, read: vi.spyOn(paged.machine.paged.pager, "readValue") };
}

describe("with large values on disk", () => {
  it("a delete ends only the watches that would get over 64 MiB, without reading it", async () => {
    const { store, read } = onDisk(65);
    const clock = new VirtualClock();
    const hubWith = (options: object) =>
      new WatchHub({
        source: store,
        clock,
        keyBytesMax: 9,
        options: { ...WATCH_DEFAULTS, ...options },
      });
    const hub = hubWith({});
    const all = hub.watch(prefixed("k", { prevKv: true }));
    const others = [
      prefixed("k"),
      prefixed("k1", { prevKv: true }),
      prefixed("k11", { prevKv: true }),
    ].map((spec) => hub.watch(spec));
    applyNext(store, put("kept", "before"));
    const { revision } = applyNext(
      store,
      kv({ kind: "deleteRange", key: bytes("k0"), rangeEnd: bytes("k9") }),
    );
    applyNext(store, put("kept", "after"));
    await clock.advanceUntil(() => read.mock.calls.length > 0);
    expect(read.mock.calls.length).toBeLessThan(4);
    await clock.turn();
    const ended = { code: "COMPACTED", oldestRevision: revision + 1 };
    expect([all.take()?.revision, endOf(all)]).toMatchObject([revision - 1, ended]);
    const lengthOf = (watch: typeof all) => {
      const message = watch.take();
      return message?.kind === "events" && message.events.length;
    };
    expect(others.map(lengthOf)).toEqual([67, 10, 1]);
    expect(hub.metrics()).toMatchObject({ watchesCompacted: 1, watchUnreadBytes: 0 });

    const again = prefixed("k", { prevKv: true, startRevision: revision });
    const unlisted = vi.spyOn(store, "eventsOf");
    const replays = [hub, hubWith({ watchSliceEvents: 10 })].map((one) => one.watch(again));
    await clock.turn();
    expect(replays.map(endOf)).toMatchObject([ended, ended]);
    expect([read.mock.calls.length, unlisted.mock.calls.length]).toEqual([10, 1]);

    const allowed = hubWith({ watchSliceEvents: 10, watchBytesMax: 200 * MiB }).watch(again);
    await clock.turn();
    expect(lengthOf(allowed)).toBe(66);
  });

  it("a scan reads 2 MiB per step", () => {
    const { store, read } = onDisk(4);
    scanAll(store, { prefix: bytes("k"), take: (key) => key });
    expect(read).toHaveBeenCalledTimes(2);
  });

  it("a read of many keys stops at the limit of its response", async () => {
    const { clock, node, store } = await startLeader();
    await resolved(clock, node.write(largePut("k")));
    const get = vi.spyOn(store, "get");
    const reading = node.read(new Array(100).fill(bytes("k")), { answerBytesMax: 3 * MiB });
    await expect(resolved(clock, reading)).rejects.toThrow("answerBytesMax");
    expect(get).toHaveBeenCalledTimes(3);
  });
});
