import { expect, it } from "vitest";
import { FilePins } from "./file-pins.ts";

it("keeps a view's files for its reader, but not for a later reader that overlaps it", () => {
  const pins = new FilePins();
  const pin = pins.add([1]);
  pin.idleTicks = 0;
  const releaseFirst = pins.hold();
  // The state moves on to other files.
  pin.holders--;
  for (let tick = 0; tick < 100; tick++) pins.tick();
  expect(pins.needs(1)).toBe(true);

  pins.hold();
  releaseFirst();
  expect(pins.needs(1)).toBe(false);
});
