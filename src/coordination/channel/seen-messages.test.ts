import { expect, it } from "vitest";
import { SeenMessages } from "./seen-messages.ts";

it("recognizes repeats, and does not guess about a publisher that it may have forgotten", () => {
  const seen = new SeenMessages(2);
  const first = (publisher, sequence) => seen.add({ publisher, sequence, isRepeat: false });
  const repeat = (publisher, sequence) => seen.add({ publisher, sequence, isRepeat: true });
  expect([first(1, 5), repeat(1, 5), repeat(1, 6), repeat(1, 6)]).toEqual([
    "new",
    "seen",
    "new",
    "seen",
  ]);
  expect([repeat(2, 1), first(3, 1), repeat(1, 6)]).toEqual(["new", "new", "seen"]);
  expect([first(4, 1), repeat(1, 6), repeat(1, 7)]).toEqual(["new", "unknown", "unknown"]);
});
