import { describe, expect, it } from "vitest";
import { EngineError } from "../../../../base/errors.ts";
import {
  LOG_ORIGIN,
  type LogIndex,
  type NodeId,
  type RequestId,
  type Term,
} from "../../../../base/ids.ts";
import type { InputEvent } from "../../../../raft/effects.ts";
import { type Entry, NOOP } from "../../../../raft/entry.ts";
import type { MembershipConfiguration } from "../../../../raft/membership/configuration.ts";
import { follow, outcomeOf } from "../testing/outcome.ts";
import { MembershipChanges } from "./membership-changes.ts";

const simple: MembershipConfiguration = {
  logId: LOG_ORIGIN,
  members: [],
  outgoingVoters: undefined,
};
const joint: MembershipConfiguration = { ...simple, outgoingVoters: [1 as NodeId] };
const entry = (index: number, term: number): Entry => ({
  index: index as LogIndex,
  term: term as Term,
  payload: NOOP,
});
const settled = () => new Promise((resolve) => setImmediate(resolve));

/** Starts a change that the core has proposed at index 5 in term 2. */
function proposed(changes = new MembershipChanges(), signal?: AbortSignal) {
  const posted: InputEvent[] = [];
  const requestId = 1 as RequestId;
  const change = { kind: "removeNode", nodeId: 3 as NodeId } as const;
  const version = 4 as LogIndex;
  const call = follow(
    changes.start({ requestId, change, version, deadlineMs: 100, signal }, (e) => posted.push(e)),
  );
  expect(posted).toEqual([{ kind: "changeMembership", requestId, change, version }]);
  expect(changes.proposed(requestId, 2 as Term, 5 as LogIndex)).toBe(true);
  return { changes, call };
}

describe("MembershipChanges", () => {
  it("resolves with the configuration when the entry is applied", async () => {
    const { changes, call } = proposed();
    changes.applied(entry(4, 2), simple);
    await settled();
    expect(outcomeOf(call())).toBe("pending");
    changes.applied(entry(5, 2), simple);
    await settled();
    expect(call()).toEqual({ kind: "resolved", value: simple });
    expect(changes.gauge.count).toBe(0);
  });

  it("resolves a change of several voters when the joint configuration ends", async () => {
    const { changes, call } = proposed();
    changes.applied(entry(5, 2), joint);
    changes.applied(entry(6, 2), joint);
    await settled();
    expect(outcomeOf(call())).toBe("pending");
    // A different leader may end the joint configuration.
    changes.applied(entry(7, 3), simple);
    await settled();
    expect(call()).toEqual({ kind: "resolved", value: simple });
  });

  it("rejects a change once a later leader commits a conflicting entry", async () => {
    const { changes, call } = proposed();
    changes.applied(entry(4, 3), simple);
    await settled();
    expect(outcomeOf(call())).toBe("PROPOSE_FAILED rejected");
  });

  it("rejects a change replaced by an entry from an older term (Raft figure 8)", async () => {
    const { changes, call } = proposed();
    changes.applied(entry(4, 1), simple);
    await settled();
    expect(outcomeOf(call())).toBe("pending");
    changes.applied(entry(5, 1), simple);
    await settled();
    expect(outcomeOf(call())).toBe("PROPOSE_FAILED rejected");
  });

  it("resolves a change that the next leader commits", async () => {
    const { changes, call } = proposed();
    changes.applied(entry(4, 2), simple);
    changes.applied(entry(5, 2), simple);
    changes.applied(entry(6, 3), simple);
    await settled();
    expect(outcomeOf(call())).toBe("resolved");
  });

  it("reports an unknown outcome on timeout, snapshot install or shutdown", async () => {
    const late = proposed();
    late.changes.expire(99);
    late.changes.expire(100);
    const replaced = proposed();
    replaced.changes.skipped(4 as LogIndex);
    await settled();
    expect(outcomeOf(replaced.call())).toBe("pending");
    replaced.changes.skipped(5 as LogIndex);
    const ended = proposed();
    const error = (code: "CLOSED" | "OUTCOME_UNKNOWN") => new EngineError(code, "over");
    ended.changes.failAll(error("CLOSED"), error("OUTCOME_UNKNOWN"));
    await settled();
    const unknown = "OUTCOME_UNKNOWN unknown";
    expect([late, replaced, ended].map(({ call }) => outcomeOf(call()))).toEqual([
      unknown,
      unknown,
      unknown,
    ]);
  });

  it("rejects with the Raft core's refusal and ignores unknown request IDs", async () => {
    const changes = new MembershipChanges();
    const requestId = 9 as RequestId;
    const change = { kind: "removeNode", nodeId: 3 as NodeId } as const;
    const request = { requestId, change, version: undefined, deadlineMs: 1, signal: undefined };
    const call = follow(changes.start(request, () => undefined));
    expect(changes.refused(8 as RequestId, new Error())).toBe(false);
    expect(changes.refused(requestId, new EngineError("CHANGE_IN_PROGRESS", "entry 3"))).toBe(true);
    await settled();
    expect(outcomeOf(call())).toBe("CHANGE_IN_PROGRESS rejected");
    expect(changes.proposed(requestId, 1 as Term, 1 as LogIndex)).toBe(false);
  });

  it("forgets an aborted change", async () => {
    const controller = new AbortController();
    const { changes, call } = proposed(new MembershipChanges(), controller.signal);
    controller.abort("enough");
    await settled();
    expect(call()).toEqual({ kind: "threw", reason: "enough" });
    expect(changes.gauge.count).toBe(0);
    changes.applied(entry(5, 2), simple);
  });
});
