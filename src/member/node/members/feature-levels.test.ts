import { describe, expect, it } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import { LOG_ORIGIN, type NodeId, nodeId } from "../../../base/ids.ts";
import { silentLogger } from "../../../base/ports/logger.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import { decodeSystemCommand, type SystemCommand } from "../driver/membership/system-command.ts";
import { BASE_LEVEL } from "../kv-node/feature-gate.ts";
import { FeatureLevels } from "./feature-levels.ts";

const next = BASE_LEVEL + 1;

/**
 * Creates the leader of three nodes, whose build has the next level, and whose peers have announced
 * the given levels.
 */
function leaderOfThree(announced: Readonly<Record<number, number>>) {
  const state = {
    recorded: BASE_LEVEL,
    leads: true,
    nowMs: 0,
    announced: { ...announced } as Record<number, number>,
    proposed: [] as SystemCommand[],
    /** Controls the outcome of proposals. */
    answer: (): Promise<void> => Promise.resolve(),
    configuration: configurationOf([1, 2, 3]),
  };
  const gate = new FeatureLevels({
    self: nodeId(1),
    own: next,
    leads: () => state.leads,
    clock: { nowMs: () => state.nowMs },
    recorded: () => state.recorded,
    configuration: () => state.configuration,
    announced: (id: NodeId) => state.announced[id] ?? 0,
    propose: (command) => {
      state.proposed.push(decodeSystemCommand(command));
      return state.answer();
    },
    logger: silentLogger,
  });
  return { state, gate, refusal: () => gate.refusal(next) };
}

function configurationOf(ids: readonly number[]): MembershipConfiguration {
  const members = ids.map((id) => ({
    id: nodeId(id),
    address: `n:${id}`,
    status: "active" as const,
  }));
  return { logId: LOG_ORIGIN, members, outgoingVoters: undefined };
}

describe("FeatureLevels", () => {
  it("needs no member's announcement for the base level, whatever the store has recorded", () => {
    const { state, gate } = leaderOfThree({});
    state.recorded = 1;
    expect(gate.refusal(BASE_LEVEL)).toBeUndefined();
    expect(state.proposed).toEqual([{ kind: "raiseLevel", level: BASE_LEVEL }]);
  });

  it("records the highest common level as soon as the leader knows it", () => {
    const { state, gate } = leaderOfThree({ 2: next + 1 });
    gate.tick();
    state.announced[3] = next;
    state.leads = false;
    gate.tick();
    expect(state.proposed).toEqual([]);
    state.leads = true;
    gate.tick();
    gate.tick();
    expect(state.proposed).toEqual([{ kind: "raiseLevel", level: next }]);
  });

  it("waits for some seconds before it repeats a proposal that no command needs", async () => {
    const { state, gate } = leaderOfThree({ 2: next, 3: next });
    state.answer = () => Promise.reject(new EngineError("DISK_FULL", "full"));
    gate.tick();
    await new Promise((resolve) => setImmediate(resolve));
    gate.tick();
    expect(state.proposed).toHaveLength(1);
    state.nowMs += 5_000;
    gate.tick();
    expect(state.proposed).toHaveLength(2);
  });

  it("appends a feature level to the log before the first entry that needs it, once all members support it", () => {
    const { state, refusal } = leaderOfThree({ 2: next, 3: next });
    expect(refusal()).toBeUndefined();
    expect(state.proposed).toEqual([{ kind: "raiseLevel", level: next }]);
    expect(refusal()).toBeUndefined();
    expect(state.proposed).toHaveLength(1);
  });

  it("refuses an unsupported level and names the outdated nodes and their addresses", () => {
    const { state, refusal } = leaderOfThree({ 2: BASE_LEVEL, 3: next });
    expect(refusal()).toMatchObject({
      code: "VERSION_MISMATCH",
      message: expect.stringContaining("level 13, which node 2 (n:2) does not support; install"),
    });
    state.announced[3] = BASE_LEVEL;
    expect(refusal()?.message).toContain("node 2 (n:2), node 3 (n:3)");
    expect(state.proposed).toEqual([]);
  });

  it("refuses a level with a code that is not retried, until every node has been contacted", () => {
    const { state, refusal } = leaderOfThree({ 2: next });
    expect(refusal()).toMatchObject({
      code: "VERSION_MISMATCH",
      message: expect.stringContaining("has not heard from node 3 (n:3) yet"),
    });
    state.announced[3] = next;
    expect(refusal()).toBeUndefined();
  });

  it("allows a recorded level without checking the members again", () => {
    const { state, refusal } = leaderOfThree({});
    state.recorded = next;
    expect(refusal()).toBeUndefined();
    expect(state.proposed).toEqual([]);
  });

  it("includes the outgoing members of a joint configuration", () => {
    const { state, refusal } = leaderOfThree({ 2: next, 3: BASE_LEVEL });
    const { members } = configurationOf([3]);
    state.configuration = {
      ...configurationOf([1, 2]),
      outgoingVoters: [nodeId(1), nodeId(3)],
      leaving: members,
    };
    expect(refusal()?.message).toContain("node 3 (n:3)");
  });

  it("retries with the next command if recording the level failed", async () => {
    const { state, refusal } = leaderOfThree({ 2: next, 3: next });
    state.answer = () => Promise.reject(new EngineError("RATE_LIMITED", "full"));
    expect(refusal()).toBeUndefined();
    await new Promise((resolve) => setImmediate(resolve));
    expect(refusal()).toBeUndefined();
    expect(state.proposed).toHaveLength(2);
  });
});
