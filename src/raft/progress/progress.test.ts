import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { at } from "../../../test/raft/support/messages.ts";
import { RAFT_DEFAULTS } from "../options.ts";
import { Progress } from "./progress.ts";

const progressAt = (next: number, options = {}) =>
  new Progress(at(next), 50, { ...RAFT_DEFAULTS, ...options });

describe("Progress", () => {
  it("starts by probing, one request at a time", () => {
    const progress = progressAt(8);
    expect(progress).toMatchObject({ state: "probe", matchIndex: 0, heardMs: 50 });
    expect(progress.mayReplicate).toBe(true);
    progress.probeSent = true;
    expect(progress.mayReplicate).toBe(false);
  });

  it("pipelines requests once the logs match", () => {
    const progress = progressAt(8, { inflightMessagesMax: 1 });
    progress.acknowledge(at(7));
    expect(progress).toMatchObject({ state: "replicate", matchIndex: 7, nextIndex: 8 });
    progress.inflight.add(at(9), 10);
    expect(progress.mayReplicate).toBe(false);
    progress.acknowledge(at(9));
    expect(progress).toMatchObject({ mayReplicate: true, nextIndex: 10 });
  });

  it("advances the next index past a higher match index and never moves it back", () => {
    const progress = progressAt(3);
    progress.acknowledge(at(9));
    progress.acknowledge(at(4));
    expect(progress).toMatchObject({ matchIndex: 9, nextIndex: 10 });
  });

  it("clears in-flight requests but keeps the match index when it returns to probing", () => {
    const progress = progressAt(3);
    progress.acknowledge(at(5));
    progress.nextIndex = at(20);
    progress.inflight.add(at(19), 100);
    progress.becomeProbe(at(2));
    expect(progress).toMatchObject({ state: "probe", matchIndex: 5, nextIndex: 6 });
    expect(progress.inflight.count).toBe(0);
  });

  it("sends no entries while waiting for a snapshot or a log read", () => {
    const progress = progressAt(3);
    progress.readingLog = true;
    expect(progress.mayReplicate).toBe(false);
    progress.readingLog = false;
    progress.becomeSnapshot();
    expect(progress).toMatchObject({ state: "snapshot", mayReplicate: false });
  });

  it("keeps the match index below the next index for any sequence of responses", async () => {
    const change = fc.record({ acknowledge: fc.boolean(), index: fc.integer({ min: 1, max: 20 }) });
    await fc.assert(
      fc.property(fc.array(change), (changes) => {
        const progress = progressAt(10);
        let best = 0;
        for (const { acknowledge, index } of changes) {
          if (acknowledge) progress.acknowledge(at(index));
          else progress.becomeProbe(at(index));
          if (acknowledge) best = Math.max(best, index);
          expect(progress.matchIndex).toBe(best);
          expect(progress.nextIndex).toBeGreaterThan(best);
        }
      }),
    );
  });
});
