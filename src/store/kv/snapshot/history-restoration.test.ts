import { describe, expect, it } from "vitest";
import { Forest } from "../pages/forest.ts";
import { RecordParts } from "../records/record-parts.ts";
import { putRecord } from "../records/tree-records.ts";
import { HistoryRestoration } from "./history-restoration.ts";

function recordOf(revision: number) {
  const value = new Uint8Array(0);
  return { value, createRevision: 1, modRevision: revision, version: revision, lease: 0 };
}

/** Sets up a restore for a store whose `key` was last written at revision 2. */
function arrange() {
  const forest = new Forest();
  forest.trees.records.seek("key");
  putRecord(forest.trees.records, new RecordParts().setNumbers(recordOf(2)));
  const restoration = new HistoryRestoration({ oldestRevision: 0, oldestEventRevision: 1 }, forest);
  const add = (revision: number, kept: boolean) => {
    const record = kept ? undefined : recordOf(revision);
    restoration.add({ key: "key", revision, record, kept, previous: undefined });
  };
  return { restoration, add };
}

describe("HistoryRestoration.finish", () => {
  it("accepts a history that ends at the store's current state", () => {
    const { restoration, add } = arrange();
    add(1, false);
    add(2, true);
    expect(restoration.finish(1).size.events).toBe(2);
  });

  it("rejects a history that ends early or omits a key", () => {
    const { restoration, add } = arrange();
    add(1, false);
    expect(() => restoration.finish(1)).toThrow(/last event does not match its value/);
    add(2, true);
    expect(() => restoration.finish(2)).toThrow(/has 1 keys that were written within its history/);
  });
});
