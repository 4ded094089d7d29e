import { describe, expect, it, vi } from "vitest";
import { collectWarnings, fakeDate, minuteMs } from "../../test/adapters/differential.ts";
import { StoreBed } from "../../test/coordination/bed/index.ts";
import { EngineError } from "../base/errors.ts";
import { WindowCounters } from "./window-counters.ts";

function processes(count: number) {
  const advanceDate = fakeDate();
  const bed = new StoreBed();
  const clients = Array.from({ length: count }, () => bed.client());
  const counters = clients.map((client) => new WindowCounters(client, "limits/", "a test"));
  const settled = async <T>(call: Promise<T>): Promise<T> => {
    await bed.clock.advance(200);
    return await call;
  };
  const writes = () => clients.flatMap(({ calls }) => calls).filter((kind) => kind !== "range");
  return { advanceDate, bed, clients, counters, settled, writes };
}

describe("WindowCounters", () => {
  it("writes once for each addition of any size, also in a burst that begins a window", async () => {
    const { advanceDate, counters, settled, writes } = processes(1);
    const burst = () => Promise.all([1, 5, -2].map((by) => counters[0]!.add("k", by, minuteMs)));
    expect((await settled(burst())).map(({ count }) => count)).toEqual([1, 6, 4]);
    advanceDate(minuteMs);
    expect((await settled(burst())).map(({ count }) => count)).toEqual([1, 6, 4]);
    expect(writes()).toEqual(["txn", "add", "add", "txn", "add", "add"]);
  });

  it("loses no hit when several processes begin a window at once", async () => {
    const { advanceDate, counters, settled } = processes(3);
    for (let window = 0; window < 2; window++) {
      const hits = [...counters, ...counters].map((one) => one.add("k", 1, minuteMs));
      const counts = (await settled(Promise.all(hits))).map(({ count }) => count);
      expect(counts.sort()).toEqual([1, 2, 3, 4, 5, 6]);
      advanceDate(minuteMs);
    }
  });

  it("counts a hit whose write arrives after the end of its window, and then frees the keys", async () => {
    const { bed, clients, counters, settled } = processes(1);
    await settled(counters[0]!.add("k", 7, 1_000));
    clients[0]!.fate = (kind) => ({ thereMs: kind === "add" ? 2_000 : 1, backMs: 1 });
    const late = counters[0]!.add("k", 1, 1_000);
    await bed.clock.advance(12_000);
    expect(await late).toMatchObject({ count: 8 });
    expect(await settled(clients[0]!.range({ prefix: "limits/" }))).toMatchObject({ count: 0 });
  });

  it("counts beside a leader that refuses additions", async () => {
    const { clients, counters, settled } = processes(1);
    const execute = clients[0]!.execute.bind(clients[0]);
    vi.spyOn(clients[0]!, "execute").mockImplementation(async (command, ...rest) => {
      if (command.kind === "add") throw new EngineError("VERSION_MISMATCH", "level 12");
      return await execute(command, ...rest);
    });
    const hits = [1, 1, 1].map((by) => counters[0]!.add("k", by, minuteMs));
    const counts = (await settled(Promise.all(hits))).map(({ count }) => count);
    expect(counts.sort()).toEqual([1, 2, 3]);
  });

  it.each(["hits", "end"])("starts over if other code has overwritten the %s key", async (key) => {
    collectWarnings();
    const { clients, counters, settled } = processes(1);
    await settled(counters[0]!.add("k", 7, minuteMs));
    await settled(clients[0]!.put(`limits/${key}/k`, "soon"));
    expect(await settled(counters[0]!.add("k", 1, minuteMs))).toMatchObject({ count: 1 });
  });
});
