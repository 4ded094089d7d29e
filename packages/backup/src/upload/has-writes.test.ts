import { describe, expect, it } from "vitest";
import { BackedUpStore, wrote } from "../testing/backed-up-store.js";

describe("a write whose history is compacted before its upload", () => {
  it("still makes a fork, which a restore does not decide by itself", async () => {
    const old = await wrote(new BackedUpStore());
    old.apply({ kind: "leaseGrant", id: 1, ttlMs: 60_000, session: false });
    await wrote(await old.restored());
    old.put("order");
    old.put("worker", "", 1);
    old.apply({ kind: "compact", revision: old.machine.revision });
    await old.stop();
    await expect(old.load()).rejects.toThrow("has backups of more than one store");
  });
});
