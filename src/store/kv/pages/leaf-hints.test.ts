import { expect, it } from "vitest";
import { applyNext, bytes, put, text } from "../../../../test/kv/commands.ts";
import { PagedMachine } from "../../../../test/kv/paged-machine.ts";

it("never serves an old value from a leaf whose branch was evicted during the search", () => {
  const paged = new PagedMachine({ pageBytes: 256, cacheBytes: 32_768 });
  const get = (at: number): string => text(paged.machine.get(bytes(`key/${at}`))!);
  for (let at = 1_000; at < 2_000; at++) applyNext(paged.machine, put(`key/${at}`, "first"));
  // For some count, the cache fills up between the branch and the leaf, and all else in it is in use.
  for (let count = 1; count < 60; count++) {
    paged.restart();
    for (let at = 0; at < 2 * count; at++) get(1_000 + 8 * (at % count));
    get(1_900);
    applyNext(paged.machine, put("key/1900", `${count}`));
    expect(get(1_900)).toBe(`${count}`);
  }
});
