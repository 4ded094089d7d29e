import { describe, expect, it } from "vitest";
import type { Queue, SearchOptions, SearchPage } from "../../src/jobs/index.ts";
import { testQueue } from "./engine-bed.ts";
import { numbers } from "./queue-bed.ts";

async function pagesOf(jobs: Queue, text: string, options?: SearchOptions): Promise<SearchPage[]> {
  const page = await jobs.search(text, options);
  if (page.next === undefined) return [page];
  return [page, ...(await pagesOf(jobs, text, { ...options, after: page.next }))];
}

const idsOf = (pages: SearchPage[]) => pages.flatMap(({ jobs }) => jobs.map(({ id }) => id));

describe("search", () => {
  it("finds a text as a user types or copies it", async () => {
    const { jobs } = await testQueue();
    const data = {
      to: "Jürgen Straße",
      note: 'say "hi"\name',
      dir: "C:\\temp",
      list: [4711, "ΟΔΟΣΑ 日本"],
    };
    await jobs.addMany([{ id: "Order-É", data }, { data: "other" }]);
    const typed = [
      "JÜRGEN",
      "ju\u0308rgen strasse",
      ' say "hi" ',
      "c:\\temp",
      "4711",
      "οδος",
      "日本",
      "der-é",
    ];
    for (const text of [...typed, '"dir": "C:\\\\temp"', JSON.stringify(data, null, 2)])
      expect(idsOf(await pagesOf(jobs, text)), text).toEqual(["Order-É"]);
    for (const text of ["name", ".*", "jurgen"]) expect((await jobs.search(text)).jobs).toEqual([]);
  });

  it.each([{}, { state: "waiting" as const }])(
    "resumes, with the exact id first, given %o",
    async (scope) => {
      const { jobs } = await testQueue();
      const ids = ["a/x", "x", "x\u0000", "😀x"];
      await jobs.addMany([...ids, "b"].map((id) => ({ id, data: null })));
      const pages = await pagesOf(jobs, "x", { ...scope, limit: 1 });
      expect([idsOf(pages)[0], idsOf(pages).sort()]).toEqual(["x", ids]);
      expect(pages.at(-1)).toMatchObject({ scanned: 5, total: 5 });
      expect(await jobs.search("x", { state: "failed" })).toEqual({
        jobs: [],
        scanned: 0,
        total: 0,
      });
    },
  );

  it("stops after 10,000 jobs", async () => {
    const { jobs } = await testQueue();
    await jobs.addMany(numbers(10_001).map((at) => ({ data: at === 0 && "the needle" })));
    expect(await pagesOf(jobs, "the needle")).toMatchObject([
      { jobs: [], scanned: 10_000, total: 10_001 },
      { jobs: [{ data: "the needle" }], scanned: 10_001 },
    ]);
  });

  it("stops after 16 MiB of data, or 2 MiB of matches", async () => {
    const { jobs } = await testQueue();
    await jobs.addMany(numbers(18).map(() => ({ data: "~".repeat(1_000_000) })));
    expect(await jobs.search("?", { state: "waiting" })).toMatchObject({ scanned: 17, total: 18 });
    const { jobs: found, scanned } = await jobs.search("~");
    expect([found.length, scanned]).toEqual([3, 3]);
  });

  it("ends a page early for large results", async () => {
    const { jobs } = await testQueue();
    const added = await jobs.addMany(numbers(9).map(() => ({ data: "~" })));
    jobs.work(() => "r".repeat(300_000));
    await jobs.result(added.at(-1)!.id);
    const pages = await pagesOf(jobs, "~");
    expect([pages.map(({ scanned }) => scanned), idsOf(pages).length]).toEqual([[8, 9], 9]);
  });

  it("refuses an invalid text or cursor", async () => {
    const { jobs } = await testQueue();
    for (const text of [" ", "\ud800", "x".repeat(401)])
      await expect(jobs.search(text)).rejects.toThrow("search: text must be");
    for (const scope of [{}, { state: "failed" as const }])
      await expect(jobs.search("x", { ...scope, after: "y" })).rejects.toThrow("after must be");
  });
});
