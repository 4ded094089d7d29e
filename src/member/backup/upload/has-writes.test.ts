import { describe, expect, it } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import { BackedUpStore, wrote } from "../testing/backed-up-store.ts";
import { hasWrites } from "./has-writes.ts";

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

describe("hasWrites", () => {
  /** A history in which each revision has `count` events of keys with a lease. */
  function leased(count: number) {
    const events = (_from: number, _to: number, visit: (event: unknown) => boolean) => {
      for (let at = 0; at < count; at++) if (!visit({ key: "lock", record: { lease: 1 } })) return;
    };
    return { jumpFrom: () => undefined, isExpiry: () => false, events };
  }

  it.each([
    { revisions: 2_048, events: 1, isAssumed: false },
    { revisions: 2_049, events: 0, isAssumed: true },
    { revisions: 1, events: 2_049, isAssumed: true },
  ])("assumes a write in $revisions revisions of $events events: $isAssumed", (given) => {
    expect(hasWrites(leased(given.events), 7, 7 + given.revisions)).toBe(given.isAssumed);
  });

  it("assumes a write if the history is damaged, and passes other errors on", () => {
    const failing = (code: string) => () => {
      const events = () => {
        throw new EngineError(code, code);
      };
      return hasWrites({ ...leased(0), events }, 0, 1);
    };
    expect(failing("DATA_CORRUPTION")()).toBe(true);
    expect(failing("STORAGE_IO_ERROR")).toThrow("STORAGE_IO_ERROR");
  });
});
