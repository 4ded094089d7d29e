import { describe, expect, it } from "vitest";
import { capture } from "../../../test/host/captured-io.ts";
import { FollowReport } from "./follow-report.ts";

function arrange(isJson = false) {
  const { io, result } = capture();
  return { report: new FollowReport(["10.0.0.1:9081"], isJson, io), result };
}

const problem = "cannot reach it: connection refused";

describe("FollowReport", () => {
  it('reports each of "waiting for the node" and "ready to switch over" only once', () => {
    const { report, result } = arrange();
    report.update({ revision: undefined, isInStep: false, problem });
    report.update({ revision: undefined, isInStep: false, problem: `${problem}, again` });
    report.update({ revision: 5, isInStep: true, problem: undefined });
    report.update({ revision: 6, isInStep: false, problem: undefined });
    report.update({ revision: 6, isInStep: true, problem: undefined });
    expect(result().err.split("\n")).toEqual([
      "waiting for the node at 10.0.0.1:9081",
      expect.stringMatching(/^in sync with etcd at revision 5; to switch over, stop/),
      "",
    ]);
    report.update({ revision: 6, isInStep: false, problem });
    expect(result().err).toContain(`\n${problem}\n`);
  });

  it("exits with 0 only if no revisions are missing", () => {
    const whole = arrange();
    expect(whole.report.end({ revision: 7, missing: 0 })).toBe(0);
    expect(whole.result()).toMatchObject({ out: expect.stringContaining("revision 7"), err: "" });
    const cut = arrange(true);
    expect(cut.report.end({ revision: 7, missing: 2 })).toBe(1);
    expect(JSON.parse(cut.result().out)).toEqual({ revision: 7, missing: 2 });
    expect(cut.result().err).toContain("2 revisions after 7 are missing");
    expect(arrange().report.end(undefined)).toBe(1);
  });
});
