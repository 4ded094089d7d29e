import { describe, expect, it } from "vitest";
import type { LogIndex, NodeId, Term } from "../../../base/ids.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { promotionOf } from "../driver/membership/reserved-ids.ts";
import { encodeSystemCommand, type SystemCommand } from "../driver/membership/system-command.ts";
import { BASE_LEVEL } from "../kv-node/feature-gate.ts";
import { RETIRED_IDS_LEVEL } from "./instance-registry.ts";
import { SystemStateMachine } from "./system-state-machine.ts";

type Machine = SystemStateMachine<unknown>;
const four = 4 as NodeId;

function configuration(
  index: number,
  voters: number[],
  learners: number[],
): MembershipConfiguration {
  const members = [...voters, ...learners].map((id) => {
    const status = voters.includes(id) ? "active" : "promotable";
    return { id: id as NodeId, address: `a:${id}`, status } as const;
  });
  const logId = { term: 1 as Term, index: index as LogIndex };
  return { logId, members, outgoingVoters: undefined };
}

function apply(machine: Machine, command: SystemCommand): void {
  machine.apply((machine.lastApplied + 1) as LogIndex, encodeSystemCommand(command));
}

function configure(machine: Machine, voters: number[], learners: number[] = []): void {
  machine.skip((machine.lastApplied + 1) as LogIndex);
  machine.configured(configuration(machine.lastApplied, voters, learners));
}

function start(level = RETIRED_IDS_LEVEL): Machine {
  const machine = new SystemStateMachine(new KvStateMachine(), configuration(0, [1, 2, 3], []));
  apply(machine, { kind: "raiseLevel", level });
  return machine;
}

function restored(machine: Machine): Machine {
  const copy = new SystemStateMachine(new KvStateMachine());
  const snapshot = machine.snapshot!();
  const restoration = copy.restore!();
  for (let records = snapshot.next(1_000); records.length > 0; records = snapshot.next(1_000)) {
    for (const record of records) restoration.add(record);
  }
  restoration.finish(snapshot.lastApplied);
  snapshot.release();
  return copy;
}

describe("reserved node IDs", () => {
  it("survive a snapshot that is taken before the node is added", () => {
    const machine = start();
    apply(machine, { kind: "reserveId", nodeId: four, promotion: "manual" });
    const copy = restored(machine);
    copy.configured(configuration(0, [1, 2, 3], []));
    expect(promotionOf(copy, four)).toBeUndefined();
    configure(copy, [1, 2, 3], [4]);
    expect(promotionOf(copy, four)).toBe("manual");
  });

  it("stay used after the reservation has ended", () => {
    const machine = start();
    apply(machine, { kind: "reserveId", nodeId: four, promotion: "prompt" });
    configure(machine, [1, 2, 3], [4]);
    configure(machine, [1, 2, 3]);
    const copy = restored(machine);
    apply(copy, { kind: "reserveId", nodeId: four, promotion: "manual" });
    expect([copy.highestFormerId, copy.reservedPromotionOf(four)]).toEqual([4, undefined]);
  });

  it.each([
    { level: RETIRED_IDS_LEVEL, highest: 3 },
    { level: RETIRED_IDS_LEVEL - 1, highest: 0 },
  ])("include a removed member only if all can read that: level $level", ({ level, highest }) => {
    const machine = start(level);
    configure(machine, [1, 2]);
    expect(restored(machine).highestFormerId).toBe(highest);
  });
});

describe("the record of a replaced voter", () => {
  const member = { nodeId: 3 as NodeId, address: "a:3" };

  it("survives snapshots before and after the removal, and ends when the node is added again", () => {
    const machine = start(BASE_LEVEL);
    apply(machine, { kind: "expectMember", member });
    const before = restored(machine);
    before.configured(configuration(0, [1, 2, 3], []));
    configure(before, [1, 2]);
    const after = restored(before);
    after.configured(configuration(after.lastApplied, [1, 2], []));
    configure(after, [1, 2, 4]);
    expect(after.expectedMember).toEqual(member);
    configure(after, [1, 2, 4], [3]);
    expect(after.expectedMember).toBeUndefined();
  });

  it("can be withdrawn", () => {
    const machine = start(BASE_LEVEL);
    apply(machine, { kind: "expectMember", member });
    apply(machine, { kind: "expectMember", member: undefined });
    expect(restored(machine).expectedMember).toBeUndefined();
  });
});

describe("the alarms that operators raise", () => {
  it("survive a snapshot, in whatever order they were raised", () => {
    const machine = start(BASE_LEVEL);
    const alarms = [
      { member: 0n, type: "NOSPACE" },
      { member: 2n ** 64n - 2n, type: "NOSPACE" },
      { member: 2n ** 64n - 1n, type: "CORRUPT" },
      { member: 2n ** 64n - 1n, type: "NOSPACE" },
    ] as const;
    for (const alarm of [...alarms].reverse()) {
      const alarmChange = { ...alarm, isRaised: true };
      apply(machine, { kind: "raiseLevel", level: BASE_LEVEL, alarmChange });
    }
    expect(restored(machine).alarms).toEqual(alarms);
  });
});
