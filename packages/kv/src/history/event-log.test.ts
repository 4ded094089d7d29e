import { expect, it } from "vitest";
import { chunkEvents } from "./event-chunk.js";
import { EventLog } from "./event-log.js";

it("reports the same size for the events since a revision, whether or not earlier ones were dropped", () => {
  const log = new EventLog();
  const last = 2 * chunkEvents + 10;
  for (let revision = 1; revision <= last; revision++)
    log.add(revision, "k", undefined, undefined, 0);
  const eventBytes = log.bytes / last;
  const from = chunkEvents + 5;
  const size = (events: number) => ({ events, bytes: events * eventBytes });
  expect(log.sizeFrom(from)).toEqual(size(last - from + 1));
  log.dropFirst();
  expect(log.sizeFrom(from)).toEqual(size(last - from + 1));
  expect(log.bytes).toBe((last - chunkEvents) * eventBytes);
  log.add(last + 1, "k", undefined, undefined, 0);
  expect(log.sizeFrom(from)).toEqual(size(last - from + 2));
  expect(log.sizeFrom(last + 2)).toEqual(size(0));
});
