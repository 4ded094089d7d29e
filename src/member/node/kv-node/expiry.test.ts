import { describe, expect, it, onTestFinished, vi } from "vitest";
import { PageFailure } from "../../../raft/ports/page-store.ts";
import { putFor } from "../driver/testing/kv-commands.ts";
import { resolved } from "../driver/testing/outcome.ts";
import { startLeader } from "../driver/testing/start-kv-node.ts";

function failPage(): never {
  throw new PageFailure("DATA_CORRUPTION", "a page is damaged");
}

async function startWithDeadline() {
  const running = await startLeader();
  await resolved(running.clock, running.node.write(putFor("k", "v", 2_000)));
  await running.clock.advance(600);
  return running;
}

// The virtual clock rethrows what a timer throws.
describe("A page of deadlines that cannot be read", () => {
  it("does not escape from a tick", async () => {
    const { clock, store } = await startWithDeadline();
    const read = vi.spyOn(store, "expiredAt").mockImplementation(failPage);
    await clock.advance(2_000);
    expect(read).toHaveBeenCalled();
  });

  it("does not escape from the planning of ticks", async () => {
    const { node, store } = await startWithDeadline();
    const read = vi.spyOn(store, "nextDeadlineMs", "get").mockImplementation(failPage);
    expect(() => node.driver.ticks.dueMs).not.toThrow();
    expect(read).toHaveBeenCalled();
  });

  it("does not escape when an applied expiry starts the next one", async () => {
    const { clock, store } = await startWithDeadline();
    const expiredAt = store.expiredAt.bind(store);
    const read = vi
      .spyOn(store, "expiredAt")
      .mockImplementation((...args) => (store.leaseCount === 0 ? failPage() : expiredAt(...args)));
    const escaped = vi.fn();
    process.on("unhandledRejection", escaped);
    onTestFinished(() => void process.off("unhandledRejection", escaped));
    await clock.advanceUntil(() => store.leaseCount === 0);
    expect(escaped).not.toHaveBeenCalled();
    expect(read.mock.results.at(-1)?.type).toBe("throw");
  });
});
