import { expect, it, vi } from "vitest";
import { DamagedPage } from "../../../raft/ports/page-store.ts";
import { TickFeed } from "./tick-feed.ts";

it("runs the other tasks of a tick after one has met damage", () => {
  const [feed, later] = [new TickFeed(), vi.fn()];
  feed.subscribe(() => {
    throw new DamagedPage("DATA_CORRUPTION", "a page is damaged");
  });
  feed.subscribe(later);
  feed.tick();
  expect(later).toHaveBeenCalledOnce();
});
