import { beforeEach, describe, expect, it } from "vitest";
import { claim } from "../../src/coordination/claim/claim.ts";
import { type BedClient, follow, StoreBed } from "./bed/index.ts";

let bed: StoreBed;
let a: BedClient;
let b: BedClient;
beforeEach(() => {
  bed = new StoreBed();
  [a, b] = [bed.client(), bed.client()];
});

const forAnHour = { ttlMs: 3_600_000 };

describe("claim", () => {
  it("lets exactly one caller win until the TTL expires", async () => {
    const clients = [a, b, bed.client()];
    const asked = clients.map((client) => follow(claim(client, "k", { ttlMs: 5_000 })));
    await bed.clock.advance(100);
    expect(asked.map(({ value }) => value)).toEqual([true, false, false]);
    await bed.clock.advance(5_000);
    const later = follow(claim(b, "k", forAnHour));
    await bed.clock.advance(100);
    expect(later.value).toBe(true);
  });

  it("recognizes its own claim after a lost response", async () => {
    let losses = 0;
    a.fate = (kind) => ({
      thereMs: 1,
      backMs: kind === "txn" && losses++ < 1 ? undefined : 1,
    });
    const asked = follow(claim(a, "k", { ...forAnHour, timeoutMs: 60_000 }));
    await bed.clock.advance(70_000);
    expect([asked.value, losses]).toEqual([true, 2]);
  });

  it("waits out a temporary cluster outage", async () => {
    bed.goDown();
    const asked = follow(claim(a, "k", { ...forAnHour, timeoutMs: 30_000 }));
    await bed.clock.advance(10_000);
    bed.comeUp();
    await bed.clock.advance(25_000);
    expect(asked.isSettled).toBe(true);
  });

  it("reports an unknown outcome when an attempt may still be applied", async () => {
    a.fate = (kind) => ({ thereMs: 1, backMs: kind === "txn" ? undefined : 1 });
    const asked = follow(claim(a, "k", { ...forAnHour, timeoutMs: 2_000 }));
    await bed.clock.advance(3_000);
    expect(asked.error).toMatchObject({ outcome: "unknown" });
  });

  it("does not retry an invalid request", async () => {
    const asked = follow(claim(a, "k".repeat(5_000), forAnHour));
    await bed.clock.advance(100);
    expect(asked.error).toMatchObject({ code: "INVALID_REQUEST" });
    expect(a.calls).toEqual(["leaseGrant", "txn"]);
  });

  it("needs one round trip, plus one more for a client's first claim", async () => {
    for (const key of ["k", "l"]) {
      const asked = follow(claim(a, key, forAnHour));
      await bed.clock.advance(5);
      expect(asked.value).toBe(true);
    }
    expect(a.calls).toEqual(["leaseGrant", "txn", "txn"]);
  });
});
