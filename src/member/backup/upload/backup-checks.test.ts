import { describe, expect, it } from "vitest";
import { BackedUpStore, wrote } from "../testing/backed-up-store.ts";

const hour = 3_600_000;

describe("the engine's own check", () => {
  it("finds a damaged piece within an interval, reports it for one, and takes a new backup", async () => {
    const store = await wrote(await wrote(await wrote(new BackedUpStore())));
    const { name } = store.target.objects("piece")[0];
    store.target.flipBit(name);
    await expect(store.check()).rejects.toMatchObject({ code: "DATA_CORRUPTION" });
    await store.after(hour);
    expect(store.scheduler.report().failure).toContain(`${name} is damaged`);
    expect((await store.check()).summary.store.revision).toBe(3);
    await store.after(hour);
    expect(store.scheduler.report().failure).toBeUndefined();
  });

  it("reads the backup of an idle store once a day, and replaces it if it is damaged", async () => {
    const store = await wrote(new BackedUpStore());
    store.target.flipBit(store.target.objects("backup")[0].name);
    for (let count = 0; count < 23; count++) expect(await store.after(hour)).toBe("list");
    await store.after(hour);
    expect(store.scheduler.report().failure).toContain("a check has found");
    expect((await store.load()).revision).toBe(1);
  });

  it("does not prevent backups if the target refuses downloads", async () => {
    const store = await wrote(await wrote(new BackedUpStore()));
    store.target.fault = "read";
    await store.after(hour, 1);
    expect(store.target.revisions).toEqual([1, 3]);
    expect(store.lines.join()).toContain("cannot check the backups: no read");
  });
});
