import { describe, expect, it } from "vitest";
import { BackedUpStore, wrote } from "../testing/backed-up-store.ts";

describe("a restore to an earlier point", () => {
  it("says that it leaves out writes that were uploaded after a crash, and how to get them", async () => {
    const store = await wrote(new BackedUpStore());
    store.put("a");
    store.put("b");
    const atMs = store.target.nowMs + 1_000;
    store.target.nowMs += 2_000;
    store.start();
    await wrote(store);
    store.lines.length = 0;
    const restartMs = store.target.nowMs - 1_000;
    expect((await store.load({ until: { kind: "time", atMs: restartMs } })).revision).toBe(3);
    expect(store.lines).toEqual([]);
    expect((await store.load({ until: { kind: "time", atMs } })).revision).toBe(1);
    expect(store.lines).toEqual([expect.stringMatching(/uploaded after a restart.*--until 3$/)]);
  });

  it.each(["itself", "a restored store"])(
    "says that it undoes what %s did to the users",
    async (who) => {
      const store = await wrote(await wrote(new BackedUpStore({ backupsKept: 24 })));
      const until = { kind: "revision", revision: 1 } as const;
      store.lines.length = 0;
      await store.load({ until });
      expect(store.lines).toEqual([]);
      const last = who === "itself" ? store : await store.restored();
      last.addRole("new");
      await last.backUp();
      store.lines.length = 0;
      await store.load();
      expect(store.lines).toEqual([]);
      await store.load({ until });
      expect(store.lines).toEqual([
        expect.stringContaining("A token or user that was deleted since works again"),
      ]);
    },
  );
});
