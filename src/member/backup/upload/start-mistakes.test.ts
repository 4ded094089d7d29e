import { describe, expect, it } from "vitest";
import { BackedUpStore, wrote } from "../testing/backed-up-store.ts";

const backupKey = "a secret of enough length";

const warnings = ({ lines }: BackedUpStore) => lines.filter((line) => !/^backup saved/.test(line));

describe("a store's first listing", () => {
  it("warns once that a new store's target has another store's backups", async () => {
    const lost = await wrote(new BackedUpStore());
    const empty = new BackedUpStore({}, { target: lost.target });
    await empty.after(0);
    expect(warnings(empty)).toEqual([expect.stringContaining(`--cluster ${lost.clusterId}.`)]);

    await wrote(empty);
    empty.start();
    await wrote(empty);
    expect([warnings(lost).length, warnings(empty).length]).toEqual([0, 1]);
  });

  it.each([
    { name: "no key", key: "", expected: [/new backups .* are not encrypted/] },
    { name: "another key", key: `${backupKey}?`, expected: [/check backupKey.* a different key/] },
    { name: "the same key", key: backupKey, expected: [] },
  ])("of a restored store with $name warns $expected.length times", async ({ key, expected }) => {
    const restored = await (await wrote(new BackedUpStore({ backupKey }))).restored();
    restored.start({ backupKey: key });
    await wrote(await wrote(restored));
    expect(warnings(restored)).toEqual(expected.map((text) => expect.stringMatching(text)));
    expect((await restored.load()).backup.line).toBe(restored.clusterId);
  });

  it("warns first of all if a store has lost its key since the last start", async () => {
    const store = await wrote(new BackedUpStore({ backupKey }));
    store.start({ backupKey: "" });
    await wrote(store);
    expect(warnings(store)[0]).toContain("backupKey is not set");
  });
});
