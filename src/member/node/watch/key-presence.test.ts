import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { KeyPresence } from "./key-presence.ts";

describe("KeyPresence", () => {
  it("has no false negatives", async () => {
    const key = fc.string({ unit: fc.constantFrom("a", "b", "/", "\u00ff"), maxLength: 12 });
    await fc.assert(
      fc.property(fc.array(fc.tuple(key, fc.boolean()), { maxLength: 200 }), (steps) => {
        const presence = new KeyPresence();
        const set = new Set<string>();
        for (const [name, add] of steps) {
          if (add && !set.has(name)) presence.add(name);
          else if (!add && set.has(name)) presence.delete(name);
          if (add) set.add(name);
          else set.delete(name);
        }
        for (const name of set) expect(presence.mayHave(name)).toBe(true);
      }),
    );
  });

  it("rules out deleted keys and most keys that were never added", () => {
    const presence = new KeyPresence();
    const named = (n: number) => `service/node-${String(n).padStart(6, "0")}`;
    for (let n = 0; n < 10_000; n++) presence.add(named(n));
    let mistaken = 0;
    for (let n = 10_000; n < 20_000; n++) if (presence.mayHave(named(n))) mistaken++;
    expect(mistaken).toBeLessThan(2_500);
    for (let n = 0; n < 10_000; n++) presence.delete(named(n));
    for (let n = 0; n < 10_000; n++) expect(presence.mayHave(named(n))).toBe(false);
  });

  it("has no false negatives after a counter saturates", () => {
    const presence = new KeyPresence();
    // Keys with the same length and suffix share a cell.
    const named = (n: number) => `${String(n).padStart(3, "0")}/the same`;
    for (let n = 0; n < 300; n++) presence.add(named(n));
    for (let n = 0; n < 299; n++) presence.delete(named(n));
    expect(presence.mayHave(named(299))).toBe(true);
  });
});
