import * as fc from "fast-check";
import { expect, it } from "vitest";
import { BusyMap } from "./busy-map.ts";

it("agrees with a Map, including its order, across many deletes", async () => {
  const changes = fc.array(fc.tuple(fc.nat(5), fc.boolean()), {
    minLength: 1_000,
    maxLength: 2_000,
  });
  const property = fc.property(changes, (all) => {
    const [busy, plain] = [new BusyMap<number, number>(), new Map<number, number>()];
    const [seen, wanted] = [busy, plain].map((map) =>
      all.map(([key, isDelete], at) => {
        const wasThere = isDelete ? map.delete(key) : void map.set(key, at);
        return `${wasThere} ${map.size} ${map.has(0)} ${map.get(1)} ${[...map.values()]}`;
      }),
    );
    expect(seen).toEqual(wanted);
    expect(busy.entries()).toEqual([...plain]);
  });
  await fc.assert(property, { numRuns: 5 });
});
