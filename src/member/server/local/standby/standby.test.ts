import * as fs from "node:fs";
import { tmpdir } from "node:os";
import * as fc from "fast-check";
import { afterAll, expect, it } from "vitest";
import { STANDBY_CREDIT } from "../../../../client/api/kv/standby.ts";
import { ManualClock } from "../../../../store/storage/testing/manual-clock.ts";
import { renewalPath, renewInFile, writeTime } from "./renewal-file.ts";
import { RenewalReader } from "./renewal-reader.ts";

const directory = fs.mkdtempSync(`${tmpdir()}/standby-`);
afterAll(() => fs.rmSync(directory, { recursive: true }));
const ttlMs = 10_000;
let leases = 0;

/** A lease whose holder and host share only its file and the passing of time. */
class Standoff {
  readonly clock = new ManualClock();
  readonly lease = { id: ++leases, ttlMs };
  readonly path = renewalPath(directory, this.lease.id);
  readonly untilMs = BigInt64Array.of(BigInt(this.clock.nowMs() + 0.9 * ttlMs), 0n);
  readonly reader = new RenewalReader({
    pathOf: () => this.path,
    clock: this.clock,
    exists: () => !this.isExpired,
  });
  deadlineMs = this.clock.nowMs() + ttlMs;
  isExpired = false;

  get isTrusted(): boolean {
    return this.untilMs.some((ms) => this.clock.nowMs() < ms);
  }

  /** The holder's step. `stall` runs between its look at the clock and its write. */
  write(stall?: () => void): void {
    const file = { path: this.path, creditMs: ttlMs * STANDBY_CREDIT, untilMs: this.untilMs };
    const write = (path: string, nowMs: number) => {
      stall?.();
      return writeTime(fs, path, nowMs);
    };
    renewInFile(file, write, () => this.clock.nowMs());
  }

  /** Lets time pass, and then the host look at the lease. */
  pass(ms: number): void {
    this.clock.advance(ms);
    if (this.isExpired || this.clock.nowMs() < this.deadlineMs) return;
    if (this.reader.isRenewed(this.lease)) this.deadlineMs = this.clock.nowMs() + ttlMs;
    else this.isExpired = true;
  }
}

it("never expires a lease that its holder trusts, whatever stalls", async () => {
  const ms = fc.oneof(fc.integer({ min: 0, max: 1_500 }), fc.integer({ min: 0, max: 6_000 }));
  const steps = fc.array(fc.tuple(ms, fc.option(ms)), { minLength: 30, maxLength: 60 });
  const check = (plan: [number, number | null][]) => {
    const standoff = new Standoff();
    for (const [waitMs, stallMs] of plan) {
      standoff.pass(waitMs);
      expect(standoff.isExpired && standoff.isTrusted).toBe(false);
      if (stallMs !== null) standoff.write(() => standoff.pass(stallMs));
      expect(standoff.isExpired && standoff.isTrusted).toBe(false);
    }
  };
  // The second write starts in time, but ends after the host has found no file.
  const lateWrite: [number, number | null][] = [[8_900, 1_200]];
  await fc.assert(fc.property(steps, check), { examples: [[lateWrite]] });
});

it.each([6_000, 14_500, 19_500, 60_000])(
  "keeps a lease for %i ms of writes, and ends it within 1.6 TTLs of the last one",
  (busyMs) => {
    const standoff = new Standoff();
    for (let ms = 0; ms < busyMs; ms += 500) {
      standoff.pass(500);
      standoff.write();
      expect([standoff.isTrusted, standoff.isExpired]).toEqual([true, false]);
    }
    for (let ms = 0; ms < 1.6 * ttlMs; ms += 500) standoff.pass(500);
    expect(standoff.isExpired).toBe(true);
    standoff.pass(ttlMs);
    expect(fs.existsSync(standoff.path)).toBe(false);
  },
);

it("does not take a file that it cannot read for a missing one", () => {
  const standoff = new Standoff();
  fs.mkdirSync(standoff.path);
  expect(() => standoff.pass(ttlMs)).toThrow(/EISDIR|EPERM/);
});
