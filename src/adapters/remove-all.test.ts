import { expect, it } from "vitest";
import { StoreBed } from "../../test/coordination/bed/index.ts";
import { removeAll } from "./remove-all.ts";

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
    const removal = removeAll(client, "p/", { partKeys: given.partKeys });
    await bed.clock.advance(100);
    await removal;
    expect(bed.keys()).toEqual(["a", "p0"]);
    expect(client.calls.filter((call) => call === "deleteRange")).toHaveLength(given.deletions);
  },
);

it.each([
  {
    prefix: "p/",
    except: ["p/b", "p/b/1", "p/a/", "q"],
    left: ["a", "p/a/1", "p/b", "p/b/1", "p/b2", "q"],
  },
  {
    prefix: "p/b/",
    except: ["p/b"],
    left: ["a", "p/", "p/a/1", "p/b", "p/b/1", "p/b2", "p/c", "q"],
  },
  { prefix: "", except: ["p/a/"], left: ["p/a/1"] },
])("deletes under $prefix except under $except", async ({ prefix, except, left }) => {
  const bed = new StoreBed();
  const client = bed.client();
  const keys = ["a", "p/", "p/a/1", "p/b", "p/b/1", "p/b2", "p/c", "q"];
  const filled = Promise.all(keys.map((key) => client.put(key, "")));
  const removal = filled.then(() => removeAll(client, prefix, { except }));
  await bed.clock.advance(100);
  await removal;
  expect(bed.keys()).toEqual(left);
});
