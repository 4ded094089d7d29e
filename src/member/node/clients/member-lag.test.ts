import * as fc from "fast-check";
import { beforeEach, describe, expect, it, vi } from "vitest";
import { follow, StoreBed } from "../../../../test/coordination/bed/index.ts";
import { repeats } from "../../../../tools/checks/thorough.ts";
import { MemberLag } from "./member-lag.ts";
import { RelayedWatch } from "./relayed-watch.ts";

const never = () => new Promise<never>(() => undefined);

describe("MemberLag", () => {
  let clock: StoreBed["clock"];
  let applied: number;
  let lag: MemberLag;
  beforeEach(() => {
    ({ clock } = new StoreBed());
    applied = 1;
    lag = new MemberLag({ clock, revision: () => applied });
  });

  it("is behind from a second after a write until it has caught up", async () => {
    lag.note(5);
    await clock.advance(900);
    expect(lag.isBehind).toBe(false);
    await clock.advance(200);
    lag.note(9);
    applied = 5;
    await clock.advance(500);
    expect(lag.isBehind).toBe(true);
    applied = 9;
    await clock.advance(250);
    expect(lag.isBehind).toBe(false);
  });

  it("is not behind while it trails a busy leader closely", async () => {
    const changed = vi.fn();
    lag.subscribe(changed);
    for (; applied < 100; applied++) {
      lag.note(applied + 5);
      await clock.advance(100);
    }
    expect(changed).not.toHaveBeenCalled();
  });

  it("sends a slow read to a leader that is ahead", async () => {
    const read = follow(
      lag.read(
        never(),
        async () => "there",
        async () => 7,
      ),
    );
    await clock.advance(1_100);
    expect([read.value, lag.isBehind]).toEqual(["there", true]);
  });

  it("asks the leader nothing for a quick read", async () => {
    const asked = vi.fn(never);
    expect(await lag.read(Promise.resolve("here"), asked, asked)).toBe("here");
    await clock.advance(5_000);
    expect(asked).not.toHaveBeenCalled();
  });
});

it("a relayed watch delivers each event once and in order, whenever its source changes", async () => {
  const action = fc.constantFrom("put", "put", "delete", "other", "switch", "take", "wait");
  const property = fc.property(
    fc.array(action, { maxLength: 30, size: "max" }),
    fc.boolean(),
    fc.boolean(),
    async (actions, isBehind, noDelete) => {
      const bed = new StoreBed();
      const [writer, peers] = [bed.client(), bed.client()];
      const listeners = new Set<() => void>();
      const subscribe = (listener: () => void) => {
        listeners.add(listener);
        return () => void listeners.delete(listener);
      };
      const lag = { isBehind, leaderRevision: 0, subscribe };
      const spec = { key: Buffer.from("k"), rangeEnd: Buffer.from("l"), noDelete };
      const openLocal = (from) => bed.watch(from);
      const watch = new RelayedWatch(spec, { lag, openLocal, peers: () => peers });
      const [expected, seen]: string[][] = [[], []];
      const take = () => {
        const message = watch.take();
        for (const { key, record } of message?.kind === "events" ? message.events : [])
          seen!.push(record ? `${key}=${record.modRevision}` : `-${key}`);
      };
      for (const one of actions) {
        if (one === "take") take();
        else if (one === "switch") {
          lag.isBehind = !lag.isBehind;
          for (const listener of listeners) listener();
        } else if (one === "wait") await bed.clock.advance(10);
        else {
          const write =
            one === "delete" ? writer.delete("k1") : writer.put(one === "put" ? "k1" : "z", "");
          const result = follow<unknown>(write);
          await bed.clock.advanceUntil(() => result.isSettled);
          if (one === "put") expected!.push(`k1=${result.value.revision}`);
          if (result.value === true && !noDelete) expected!.push("-k1");
        }
      }
      for (const _ of [0, ...actions]) {
        await bed.clock.advance(10);
        take();
      }
      expect(seen).toEqual(expected);
      watch.close();
      await bed.clock.advance(10);
      expect([peers.watches, listeners.size]).toEqual([0, 0]);
    },
  );
  await fc.assert(property, { numRuns: repeats(500) });
});
