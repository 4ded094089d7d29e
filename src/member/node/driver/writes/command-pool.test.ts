import { describe, expect, it } from "vitest";
import type { Entry } from "../../../../raft/entry.ts";
import { VirtualClock } from "../testing/virtual-clock.ts";
import { CommandPool, type CommandPoolSetup } from "./command-pool.ts";

const mebibyte = 2 ** 20;

function start() {
  const node = { leadsAlone: true, configuration: {}, cachedFrom: 8 };
  const [log, clock] = [{ copiesEntries: true }, new VirtualClock()];
  const pool = new CommandPool({ node, log, clock } as unknown as CommandPoolSetup);
  const apply = (command: Uint8Array, index = 7) =>
    pool.entryApplied({ index, term: 1, payload: { kind: "command", command } } as Entry);
  /** Lends memory for `count` commands at once, and gives it back. */
  const write = (count: number, bytes = mebibyte) => {
    const commands = Array.from({ length: count }, () => pool.lend(bytes)!);
    for (const command of commands) apply(command);
    for (const command of commands) pool.giveBack(command);
    return commands.map(({ buffer }) => buffer);
  };
  return { node, log, clock, pool, apply, write };
}

type Bed = ReturnType<typeof start>;

describe("CommandPool", () => {
  it("reuses memory for a command that fits", () => {
    const { write } = start();
    const [first] = write(1, mebibyte - 9);
    expect(write(1)[0]).toBe(first);
    expect(write(1, mebibyte + 1)[0]).not.toBe(first);
  });

  it.each<[string, (bed: Bed, command: Uint8Array) => unknown]>([
    ["its sender has not given it back", ({ apply }, command) => apply(command)],
    ["it has not been applied", ({ pool }, command) => pool.giveBack(command)],
    [
      "the core still has its entry",
      ({ pool, apply }, command) => [apply(command, 8), pool.giveBack(command)],
    ],
    [
      "a peer may have come and gone",
      ({ pool, apply, node }, command) => {
        node.configuration = {};
        apply(command);
        pool.giveBack(command);
      },
    ],
  ])("does not reuse the memory of a command if %s", (_, finish) => {
    const bed = start();
    const command = bed.pool.lend(mebibyte)!;
    finish(bed, command);
    expect(bed.pool.lend(mebibyte)!.buffer).not.toBe(command.buffer);
  });

  it("takes a command back only once", () => {
    const { pool, apply } = start();
    const command = pool.lend(mebibyte)!;
    apply(command);
    pool.giveBack(command);
    const next = pool.lend(mebibyte)!;
    pool.giveBack(command);
    expect(pool.lend(mebibyte)!.buffer).not.toBe(next.buffer);
  });

  it("lends nothing with peers, to a log that keeps entries, or for a huge command", () => {
    const [withPeers, keeping] = [start(), start()];
    withPeers.node.leadsAlone = false;
    keeping.log.copiesEntries = false;
    expect(withPeers.pool.lend(mebibyte)).toBeUndefined();
    expect(keeping.pool.lend(mebibyte)).toBeUndefined();
    expect(start().pool.lend(4 * mebibyte + 1)).toBeUndefined();
  });

  it("keeps 16 MiB at most, and nothing after five seconds without a loan", async () => {
    const { write, pool, clock } = start();
    const reusedAfter = async (ms: number) => {
      const earlier = new Set(write(20));
      await clock.advance(ms);
      pool.tick();
      return write(20).filter((buffer) => earlier.has(buffer)).length;
    };
    expect([await reusedAfter(4_999), await reusedAfter(4_999), await reusedAfter(5_000)]).toEqual([
      16, 16, 0,
    ]);
  });
});
