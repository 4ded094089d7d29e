import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { at, batch } from "../../../test/raft/support/messages.ts";
import { Durability } from "./durability.ts";

describe("Durability", () => {
  it("advances the durable index when a batch is acknowledged", () => {
    const durability = new Durability(at(3));
    durability.issued(batch(1), at(5));
    durability.issued(batch(2), at(8));
    expect(durability).toMatchObject({ index: 3, batch: 0, pendingCount: 2 });
    durability.persisted(batch(1));
    expect(durability).toMatchObject({ index: 5, batch: 1, pendingCount: 1 });
  });

  it("treats an acknowledgment as covering all earlier batches", () => {
    const durability = new Durability(at(0));
    durability.issued(batch(1), at(1));
    durability.issued(batch(2), at(2));
    durability.persisted(batch(2));
    expect(durability).toMatchObject({ index: 2, batch: 2, pendingCount: 0 });
    durability.persisted(batch(1)); // a late acknowledgment changes nothing
    expect(durability).toMatchObject({ index: 2, batch: 2 });
  });

  it("does not let an earlier write mark a replaced entry as durable", () => {
    const durability = new Durability(at(4));
    durability.issued(batch(1), at(6)); // entries 5 and 6 in term 1
    durability.truncatedFrom(at(5));
    durability.issued(batch(2), at(5)); // entry 5 in term 2
    durability.persisted(batch(1));
    expect(durability.index).toBe(4);
    durability.persisted(batch(2));
    expect(durability.index).toBe(5);
  });

  it("lowers the durable index on truncation", () => {
    const durability = new Durability(at(9));
    durability.truncatedFrom(at(4));
    expect(durability.index).toBe(3);
  });

  it("handles entries that are replaced twice (ABA)", () => {
    const durability = new Durability(at(0));
    durability.issued(batch(1), at(2));
    durability.truncatedFrom(at(2));
    durability.issued(batch(2), at(3));
    durability.truncatedFrom(at(1));
    durability.issued(batch(3), at(3));
    durability.persisted(batch(2));
    expect(durability.index).toBe(0);
    durability.persisted(batch(3));
    expect(durability.index).toBe(3);
  });

  it("treats a reset as durable and ignores writes issued before it", () => {
    const durability = new Durability(at(2));
    durability.issued(batch(1), at(20)); // entries 3 to 20, conflicting with the snapshot at 10
    durability.reset(at(10));
    expect(durability.index).toBe(10);
    durability.issued(batch(2), at(10)); // the reset itself
    durability.issued(batch(3), at(12));
    durability.persisted(batch(1));
    expect(durability.index).toBe(10);
    durability.persisted(batch(3));
    expect(durability.index).toBe(12);
  });

  it("raises the durable index on a reset, and does not let a pending write lower it", () => {
    const durability = new Durability(at(2));
    durability.issued(batch(1), at(4));
    durability.reset(at(10));
    durability.persisted(batch(1));
    expect(durability.index).toBe(10);
  });

  it("advances to a snapshot's index but never moves back", () => {
    const durability = new Durability(at(2));
    durability.issued(batch(1), at(9));
    durability.covered(at(5));
    expect(durability.index).toBe(5);
    durability.covered(at(4));
    expect(durability.index).toBe(5);
    durability.persisted(batch(1));
    expect(durability.index).toBe(9);
  });

  it("rejects out-of-order batches and acknowledgments of unknown batches", () => {
    const durability = new Durability(at(0));
    durability.issued(batch(2), at(1));
    expect(() => durability.issued(batch(2), at(1))).toThrow("batch 2 issued after 2");
    expect(() => durability.persisted(batch(1))).toThrow("acknowledged but never issued");
  });

  it("never reports an entry as durable if the disk has it with a different term", async () => {
    const change = fc.oneof(
      fc.record({ kind: fc.constant("write" as const), from: fc.nat(8), count: fc.nat(4) }),
      fc.record({ kind: fc.constant("persist" as const), count: fc.integer({ min: 1, max: 3 }) }),
    );
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 30 }), (changes) => {
        const durability = new Durability(at(0));
        const memory: number[] = [];
        const disk: number[] = [];
        const pending: { batch: number; from: number; terms: number[] }[] = [];
        let issued = 0;
        for (const step of changes) {
          if (step.kind === "write") {
            const from = Math.min(step.from, memory.length);
            if (from < memory.length) durability.truncatedFrom(at(from + 1));
            const terms = new Array<number>(step.count + 1).fill(issued + 1);
            memory.splice(from, Number.POSITIVE_INFINITY, ...terms);
            durability.issued(batch(++issued), at(memory.length));
            pending.push({ batch: issued, from, terms });
          } else {
            const done = pending.splice(0, step.count);
            for (const write of done) {
              disk.splice(write.from, Number.POSITIVE_INFINITY, ...write.terms);
            }
            if (done.length > 0) durability.persisted(batch(done.at(-1)!.batch));
          }
          const vouched = memory.slice(0, durability.index);
          expect(disk.slice(0, durability.index)).toEqual(vouched);
          if (pending.length === 0) expect(durability.index).toBe(memory.length);
        }
      }),
    );
  });
});
