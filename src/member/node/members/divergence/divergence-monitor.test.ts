import { describe, expect, it } from "vitest";
import { LOG_ORIGIN, type LogIndex, nodeId, type Term } from "../../../../base/ids.ts";
import { silentLogger } from "../../../../base/ports/logger.ts";
import type { NodeStatus } from "../../../../raft/entry.ts";
import { fromBinary, peer } from "../../../../wire/proto/index.ts";
import { FEATURE_LEVEL } from "../../kv-node/feature-gate.ts";
import { encodeGreetRequest, type Introduction, introductionOf } from "../introduction.ts";
import { DivergenceMonitor } from "./divergence-monitor.ts";
import { parseSummary } from "./log-summary.ts";

type Report = Pick<Introduction, "featureLevel" | "log" | "stateHash">;

const log = parseSummary("1.5/5@1 1.1.7")!;
const hashOf = (digit: string, format = FEATURE_LEVEL) => {
  return { index: 5 as LogIndex, format, hash: digit.repeat(16) };
};
const unchecked: Report = { featureLevel: FEATURE_LEVEL, log };
const checked = (digit: string): Report => ({ ...unchecked, stateHash: hashOf(digit) });
const olderReports: [string, Report][] = [
  ["0.2.0", {}],
  ["0.3.0 before its first check", { log }],
  ["0.3.0", { log, stateHash: hashOf("c", 9) }],
];

/** Returns the monitor of node 1, whose hash is all "a", in a cluster of three. */
function start(thirdStatus: NodeStatus = "active") {
  const members = [1, 2, 3].map((id) => {
    return { id: nodeId(id), address: `${id}:1`, status: id === 3 ? thirdStatus : "active" };
  });
  const stops: string[] = [];
  const monitor = new DivergenceMonitor({
    self: nodeId(1),
    configuration: () => ({ logId: LOG_ORIGIN, members, outgoingVoters: undefined }),
    instanceOf: () => undefined,
    ownLog: () => log,
    ownHash: () => hashOf("a"),
    onOutvoted: (reason) => stops.push(reason),
    logger: silentLogger,
  });
  /** Delivers a report in its wire encoding. */
  const hear = (id: number, report: Report): void => {
    const who = { clusterId: "c".repeat(32), nodeId: nodeId(id), instanceId: `${id}`.repeat(32) };
    const request = encodeGreetRequest({ ...who, hasData: true, term: 1 as Term, ...report });
    monitor.heard(introductionOf(fromBinary(peer.GreetRequestSchema, request).from)!);
  };
  return { monitor, stops, hear };
}

describe("hashes of different formats", () => {
  it.each([FEATURE_LEVEL - 1, FEATURE_LEVEL + 1])("are not compared (%i)", (format) => {
    const { monitor, stops, hear } = start();
    for (const id of [2, 3]) hear(id, { log, stateHash: hashOf("b", format) });
    expect([monitor.alarm, stops]).toEqual([undefined, []]);
  });

  it("end the alarm about a member that has changed its version", () => {
    const { monitor, hear } = start();
    hear(2, checked("b"));
    hear(2, { log, stateHash: hashOf("b", FEATURE_LEVEL + 1) });
    expect([monitor.alarm, monitor.dispute]).toEqual([undefined, undefined]);
  });
});

describe("two members whose states differ", () => {
  it.each(olderReports)("raise the alarm but serve, if the third runs %s", (_, report) => {
    const { monitor, hear } = start();
    hear(3, report);
    hear(2, checked("b"));
    expect(monitor.dispute).toBeUndefined();
    expect(monitor.alarm).toEqual({
      members: [2],
      isUndecided: false,
      message: expect.stringContaining("the version of node 3 cannot be compared"),
    });
  });

  it.each(olderReports)("are judged once the third is upgraded from %s", (_, report) => {
    const { stops, hear } = start();
    hear(3, report);
    hear(2, checked("b"));
    hear(3, checked("b"));
    expect(stops).toEqual([expect.stringContaining("the majority (node 2, node 3)")]);
  });

  it.each<[string, NodeStatus, Report]>([
    ["has yet to finish a check", "active", unchecked],
    ["differs from both", "active", checked("c")],
    ["is old, but has no vote", "readOnly", {}],
  ])("refuse clients if the third %s", (_, status, report) => {
    const { monitor, hear } = start(status);
    hear(3, report);
    hear(2, checked("b"));
    expect(monitor.dispute?.code).toBe("CLUSTER_UNAVAILABLE");
  });
});

it("refuses clients after a conflict of logs, even if the third member is old", () => {
  const { monitor, hear } = start();
  hear(3, {});
  hear(2, { ...unchecked, log: parseSummary("1.5/5@1 1.1.8") });
  expect(monitor.dispute?.code).toBe("CLUSTER_UNAVAILABLE");
});
