import { describe, expect, it } from "vitest";
import { BackedUpStore, wrote } from "../testing/backed-up-store.ts";

const started = async () => await wrote(await wrote(new BackedUpStore()));

describe("a directory", () => {
  it("is behind a store that continues it, even if its locks have changed since", async () => {
    const old = await started();
    const next = await old.restored();
    await next.backUp();
    expect(await old.standing()).toBe("fit");
    await wrote(next);
    old.apply({ kind: "leaseGrant", id: 1, ttlMs: 5_000, session: false });
    old.put("lock", "", 1);
    expect(await old.standing()).toBe("behind");
  });

  it.each([
    ["a write", (store) => store.put()],
    ["a role", (store) => store.addRole("new")],
  ])("is one side of a fork if it has %s that was never uploaded", async (_, change) => {
    const old = await started();
    await wrote(await old.restored());
    change(old);
    expect(await old.standing()).toBe("fit");
  });

  it("is behind a store that has only changed its users", async () => {
    const old = await started();
    const next = await old.restored();
    next.addRole("new");
    await next.backUp();
    expect(await old.standing()).toBe("behind");
  });

  it("that is an old copy is behind, unless it has a write of its own", async () => {
    const store = await started();
    const [copy, used] = [await store.copied(), await store.copied()];
    used.put("own");
    await wrote(await wrote(store));
    expect([await copy.standing(), await used.standing()]).toEqual(["behind", "fit"]);
  });

  it("that was restored is behind later writes, unless its point was chosen", async () => {
    const store = await started();
    const latest = await store.restored();
    const earlier = await store.restored({ until: { kind: "revision", revision: 1 } });
    expect(await latest.standing()).toBe("fit");
    await wrote(store);
    expect([await latest.standing(), await earlier.standing()]).toEqual(["behind", "fit"]);
  });

  it("is unknown to the backups of another store, until it has backups beside them", async () => {
    const { target } = await started();
    const other = new BackedUpStore({}, { target });
    other.put();
    expect(await other.standing()).toBe("unknown");
    other.start();
    await other.backUp();
    expect(await other.standing()).toBe("fit");
  });

  it("is never fit when its successor has outlived its backups", async () => {
    const old = await started();
    let store = await wrote(await old.restored());
    const standings = new Set();
    for (let count = 0; count < 6; count++) {
      await store.after(86_400_000, 1);
      standings.add(await old.standing());
      store = await wrote(await store.restored());
    }
    expect([...standings]).toEqual(["behind", "unknown"]);
  });
});
