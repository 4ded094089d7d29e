import { describe, expect, it } from "vitest";
import { configurationOf } from "../../../test/raft/support/driven-node.ts";
import { at, change, changeEntry, entry, noop } from "../../../test/raft/support/messages.ts";
import { ConfigurationLog } from "./configuration-log.ts";

const base = configurationOf({ voters: [1, 2, 3] });

/** Entry 2 adds node 4, entry 4 promotes it, and entry 5 removes node 1. */
function changed(): ConfigurationLog {
  const log = new ConfigurationLog(base);
  for (const appended of [
    noop([1, 1]),
    changeEntry([1, 2], change.add(4)),
    entry([1, 3]),
    changeEntry([1, 4], change.promote(4)),
    changeEntry([2, 5], change.remove(1)),
  ]) {
    log.append(appended);
  }
  return log;
}

const votersAt = (log: ConfigurationLog, index: number) =>
  log
    .at(at(index))
    .members.filter((member) => member.status === "active")
    .map((member) => member.id);

describe("ConfigurationLog", () => {
  it("adopts a configuration as soon as it is appended (paper §6)", () => {
    const log = new ConfigurationLog(base);
    expect(log.append(noop([1, 1]))).toBe(false);
    expect(log.current).toBe(base);
    expect(log.append(changeEntry([1, 2], change.add(4)))).toBe(true);
    expect(log.current.logId).toEqual({ term: 1, index: 2 });
  });

  it("returns the configuration in effect at any index, for snapshots", () => {
    const log = changed();
    expect([0, 1, 3, 4, 5, 9].map((index) => votersAt(log, index))).toEqual([
      [1, 2, 3],
      [1, 2, 3],
      [1, 2, 3],
      [1, 2, 3, 4],
      [2, 3, 4],
      [2, 3, 4],
    ]);
  });

  it("rolls back configurations that are truncated", () => {
    const log = changed();
    expect(log.truncateFrom(at(6))).toBe(false);
    expect(log.truncateFrom(at(4))).toBe(true);
    expect(log.current.logId.index).toBe(2);
    expect(log.truncateFrom(at(1))).toBe(true);
    expect(log.current).toBe(base);
  });

  it("rolls back the leaveJoint entry and the joint configuration entry separately", () => {
    const log = new ConfigurationLog(base);
    log.append(changeEntry([1, 1], change.remove(2, 3)));
    log.append(changeEntry([1, 2], change.leave));
    log.truncateFrom(at(2));
    expect(log.current.outgoingVoters).toEqual([1, 2, 3]);
    log.truncateFrom(at(1));
    expect(log.current).toBe(base);
  });

  it("drops compacted configurations except the one in effect at the compaction point", () => {
    const log = changed();
    log.compact(at(4));
    expect(log.at(at(1)).logId.index).toBe(4); // older configurations are gone
    log.truncateFrom(at(5));
    expect(log.current.logId.index).toBe(4);
  });

  it("resets to the configuration of an installed snapshot", () => {
    const log = changed();
    log.reset(base);
    expect(log.current).toBe(base);
    expect(log.truncateFrom(at(1))).toBe(false);
  });
});
