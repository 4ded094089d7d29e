import { describe, expect, it } from "vitest";
import type { KvRecord } from "../records/record.js";
import { OrderedIndex } from "../records/record-reader.js";
import { HistoryRestoration } from "./history-restoration.js";

const value = new Uint8Array(8);
const memory = value.buffer;

function recordOf(revision: number, version = revision): KvRecord {
  const from = revision % 8;
  const createRevision = revision - version + 1;
  return { memory, from, to: from, createRevision, modRevision: revision, version, lease: 0 };
}

/** Sets up a restore for a store whose `key` was last written at revision 2. */
function arrange() {
  const index = new OrderedIndex();
  index.insert("key", recordOf(2));
  const restoration = new HistoryRestoration({ oldestRevision: 0, oldestEventRevision: 1 }, index);
  const add = (revision: number, kept: boolean) => {
    const record = kept ? undefined : { ...recordOf(revision), value };
    const event = { key: "key", revision, record, kept, previous: undefined };
    restoration.add(event, () => recordOf(revision));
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
