import { expect, it } from "vitest";
import { StoreBed } from "../../coordination/test/bed/index.js";
import { removeAll } from "./remove-all.js";

it.each([
  { partKeys: 3, deletions: 3 },
  { partKeys: 7, deletions: 1 },
])(
  "deletes seven keys in batches of $partKeys and leaves neighboring keys alone",
  async (given) => {
    const bed = new StoreBed();
    const client = bed.client();
    const puts = ["a", "p/", "p/1", "p/2", "p/3", "p/4", "p/5", "p/6", "p0"].map((key) =>
      client.put(key, ""),
    );
    await bed.clock.advance(10);
    await Promise.all(puts);
    const removal = removeAll(client, "p/", given.partKeys);
    await bed.clock.advance(100);
    await removal;
    expect(bed.keys()).toEqual(["a", "p0"]);
    expect(client.calls.filter((call) => call === "deleteRange")).toHaveLength(given.deletions);
  },
);
