import { describe, expect, it, vi } from "vitest";
import { DamagedPage, PageFailure } from "../../../raft/ports/page-store.ts";
import { endOf, oneKey, prefixed, startHub } from "./testing/watched.ts";

function failPage(): never {
  throw new PageFailure("DATA_CORRUPTION", "a page is damaged");
}

/** A reader resumes on another node after this error. */
const resumable = { code: "STORAGE_IO_ERROR", outcome: "rejected" };

describe("A page that cannot be read", () => {
  it("ends all watches if a replay of the history needs it", async () => {
    const { clock, log, hub } = startHub();
    log.put("k");
    const watches = [hub.watch(oneKey("k", { startRevision: 1 })), hub.watch(oneKey("other"))];
    vi.spyOn(log, "events").mockImplementation(failPage);
    await clock.turn();
    expect(watches.map(endOf)).toMatchObject([resumable, resumable]);
  });

  it.each([
    { name: "with previous values", prevKv: true },
    { name: "without previous values", prevKv: false },
  ])("ends the watches of a large revision that needs it: $name", async ({ prevKv }) => {
    const { clock, log, hub } = startHub({ watchSliceEvents: 1 });
    const watches = [1, 2].map(() => hub.watch(prefixed("k", { prevKv })));
    const [, last] = log.change(["k1", "1"], ["k2", "2"]);
    Object.defineProperty(last?.record, "memory", { get: failPage });
    await clock.turn();
    expect(watches.map(endOf)).toMatchObject([resumable, resumable]);
  });
});

describe("Damage that the node tolerates", () => {
  const damaged = (): never => {
    throw new DamagedPage("DATA_CORRUPTION", "a page is damaged");
  };

  it.each(["history", "large revision"])("ends only the watch whose %s needs it", async (part) => {
    const { clock, log, hub } = startHub({ watchSliceEvents: 1 });
    log.put("k");
    const other = hub.watch(oneKey("other"));
    const watch = hub.watch(prefixed("k", part === "history" ? { startRevision: 1 } : {}));
    vi.spyOn(log, "events").mockImplementation(damaged);
    const [, last] = log.change(["k1", "1"], ["k2", "2"]);
    Object.defineProperty(last?.record, "memory", { get: damaged });
    await clock.turn();
    expect(endOf(watch)).toMatchObject({ code: "DATA_CORRUPTION" });
    log.put("other");
    expect(other.take()).toMatchObject({ kind: "events" });
  });
});
