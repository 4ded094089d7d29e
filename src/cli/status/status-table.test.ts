import { describe, expect, it } from "vitest";
import { capture } from "../../../test/host/captured-io.ts";
import type { MemberInfo, NodeReport } from "../../client/index.ts";
import { escapingIo } from "../cli-io.ts";
import type { PolledNode } from "./cluster-poller.ts";
import { LiveScreen } from "./live-screen.ts";
import { statusTable } from "./status-table.ts";

function answers(id: number, report: Partial<NodeReport>): PolledNode {
  const address = `10.0.0.${id}:9081`;
  const member = { id, address, status: "active", role: undefined } as MemberInfo;
  const usual = {
    ...{ nodeId: id, role: "follower", term: 7, leaderId: 1, leaderReady: false },
    ...{ lastLogIndex: 100, commitIndex: 100, appliedIndex: 100, revision: 90, keys: 12 },
    ...{ logBytes: 2 ** 27, snapshotBytes: 1_536, leases: 3, watches: 4, peers: [] },
    ...{ uptimeMs: 90_061_000, version: "0.1.0" },
  };
  const whole = { ...usual, ...report } as NodeReport;
  return { kind: "answers", address, member, report: whole, latencyMs: 1.24 };
}

const leader = answers(1, { role: "leader", leaderReady: true });
const late = answers(2, { commitIndex: 90, appliedIndex: 80 });
const away: PolledNode = {
  kind: "silent",
  address: "10.0.0.3:9081",
  member: { id: 3, address: "10.0.0.3:9081", status: "active" } as MemberInfo,
  silentMs: 65_000,
  reason: "10.0.0.3:9081: no connection\u001b[2J",
};

describe("statusTable", () => {
  it("shows one row per node, and only the downtime and reason for an unreachable node", () => {
    expect(statusTable([leader, late, away], 200)).toEqual([
      "node 1 leads in term 7, 2 of 3 answer",
      "NODE  ADDRESS        ROLE      VOTES  TERM  COMMIT  APPLIED  LAG  LOG      SNAPSHOT  KEYS  WATCHES  LEASES  UP     VERSION  ANSWER",
      "1     10.0.0.1:9081  leader    yes    7     100     100      0    128 MiB  1.5 KiB   12    4        3       1d 1h  0.1.0    1.2 ms",
      "2     10.0.0.2:9081  follower  yes    7     90      80       20   128 MiB  1.5 KiB   12    4        3       1d 1h  0.1.0    1.2 ms",
      "3     no answer for 1m 5s: 10.0.0.3:9081: no connection\\x1b[2J",
    ]);
  });

  it("drops columns until the table fits", () => {
    expect(statusTable([leader, late, away], 40)).toEqual([
      "node 1 leads in term 7, 2 of 3 answer",
      "NODE  ROLE      TERM  LAG  ANSWER",
      "1     leader    7     0    1.2 ms",
      "2     follower  7     20   1.2 ms",
      "3     no answer for 1m 5s: 10.0.0.3:908…",
    ]);
  });

  it("reports that no leader is ready", () => {
    const waiting = answers(1, { role: "leader", leaderReady: false });
    expect(statusTable([waiting, away], 80)[0]).toBe("no leader that can serve, 1 of 2 answer");
    expect(statusTable([away], 80)).toHaveLength(2);
  });
});

describe("LiveScreen", () => {
  it("redraws in place, truncates extra lines and restores the terminal", () => {
    const { io, result } = capture();
    const screen = new LiveScreen(escapingIo(io));
    screen.draw(["a", "b", "c", "d"], { columns: 80, rows: 3 });
    screen.close();
    expect(result().out).toBe(
      "\u001b[?1049h\u001b[?25l\u001b[Ha\u001b[K\r\nb\u001b[K\r\n… 2 more\u001b[K\u001b[J" +
        "\u001b[?25h\u001b[?1049l",
    );
  });
});
