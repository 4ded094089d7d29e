import { describe, expect, it } from "vitest";
import { centuryMs, fakeDate } from "../../test/adapters/differential.ts";
import { StoreBed } from "../../test/coordination/bed/index.ts";
import { EngineError } from "../base/errors.ts";
import { ExpiringWrites, type Expiry } from "./expiry.ts";

describe("ExpiringWrites", () => {
  it("uses TTLs after a version mismatch, and tries expiresAt again later", async () => {
    fakeDate();
    const bed = new StoreBed();
    const writes = new ExpiringWrites(bed.client());
    const sent: Expiry[] = [];
    const write = async (expiry: Expiry) => {
      if (sent.push(expiry) === 1) throw new EngineError("VERSION_MISMATCH", "too old");
    };
    const endsMs = Date.now() + 999.5;
    await writes.until(endsMs, write);
    await writes.until(Date.now() + centuryMs, write);
    bed.clock.stall(10_000);
    await writes.until(endsMs, write);
    const expiresAt = new Date(Date.now() + 1_000);
    expect(sent).toEqual([{ expiresAt }, { ttlMs: 1_000 }, {}, { expiresAt }]);
  });

  it("does not repeat a write whose outcome is unknown", async () => {
    const errors = [new EngineError("OUTCOME_UNKNOWN", "no response"), new Error("sent twice")];
    const writes = new ExpiringWrites(new StoreBed().client());
    const written = writes.until(Date.now(), () => Promise.reject(errors.shift()));
    await expect(written).rejects.toThrow("no response");
  });
});
