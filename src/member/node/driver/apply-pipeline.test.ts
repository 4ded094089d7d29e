import { describe, expect, it } from "vitest";
import { LOG_ORIGIN, type LogIndex, type Term } from "../../../base/ids.ts";
import { type Entry, NOOP } from "../../../raft/entry.ts";
import type { StateMachine } from "../../../raft/ports/state-machine.ts";
import { ApplyPipeline } from "./apply-pipeline.ts";
import { AppliedConfiguration } from "./membership/applied-configuration.ts";
import { VirtualClock } from "./testing/virtual-clock.ts";

describe("ApplyPipeline", () => {
  it("checks the clock early in a time slice, because applying even a few entries can be slow", async () => {
    const clock = new VirtualClock();
    const machine = slowMachine(clock, 4);
    const slices: number[] = [];
    const pipeline = pipelineOver(machine, clock, 10, () => slices.push(clock.nowMs()));
    const startMs = clock.nowMs();
    pipeline.push(entries(1, 40));
    expect(slices.map((atMs) => atMs - startMs)).toEqual([8]);
    await clock.advance(1_000);
    expect(machine.lastApplied).toBe(40);
    expect(slices.length).toBe(20);
  });

  it("uses its whole time slice only while other work keeps the event loop busy", async () => {
    const clock = new VirtualClock();
    const machine = slowMachine(clock, 1);
    const pipeline = pipelineOver(machine, clock, 10, () => undefined);
    pipeline.push(entries(1, 100));
    expect(machine.lastApplied).toBe(6);
    await clock.turn();
    expect(machine.lastApplied).toBe(12);
    clock.stall(50);
    await clock.turn();
    expect(machine.lastApplied).toBe(26);
  });

  it("ends a short slice after half a mebibyte of commands", async () => {
    const clock = new VirtualClock();
    const machine = slowMachine(clock, 0);
    const pipeline = pipelineOver(machine, clock, 10, () => undefined);
    const payload = { kind: "command", command: new Uint8Array(200_000) } as const;
    pipeline.push(entries(1, 20).map((entry) => ({ ...entry, payload })));
    expect(machine.lastApplied).toBe(3);
    clock.stall(50);
    await clock.turn();
    expect(machine.lastApplied).toBe(20);
  });
});

describe("ApplyPipeline.drop", () => {
  it("discards queued entries and resumes after the snapshot that superseded them", async () => {
    const clock = new VirtualClock();
    const machine = slowMachine(clock, 1);
    const pipeline = pipelineOver(machine, clock, 1, () => undefined);
    pipeline.push(entries(1, 200));
    expect(machine.lastApplied).toBe(2);
    pipeline.drop();
    machine.lastApplied = 500 as LogIndex;
    await clock.turn();
    expect(machine.lastApplied).toBe(500);
    pipeline.push(entries(501, 2));
    expect(machine.lastApplied).toBe(502);
  });
});

/** A state machine that takes `entryMs` to apply each entry. */
function slowMachine(clock: VirtualClock, entryMs: number) {
  const machine = {
    lastApplied: 0 as LogIndex,
    validate: () => undefined,
    apply: (index: LogIndex) => machine.skip(index),
    skip: (index: LogIndex) => {
      machine.lastApplied = index;
      clock.stall(entryMs);
    },
  };
  return machine;
}

function pipelineOver(
  stateMachine: StateMachine,
  clock: VirtualClock,
  sliceMs: number,
  onSlice: () => void,
): ApplyPipeline<unknown> {
  return new ApplyPipeline({
    stateMachine,
    configuration: new AppliedConfiguration({
      logId: LOG_ORIGIN,
      members: [],
      outgoingVoters: undefined,
    }),
    clock,
    sliceMs,
    onEntry: () => undefined,
    onSlice,
    onError: (error) => {
      throw error;
    },
  });
}

function entries(from: number, count: number): Entry[] {
  return Array.from({ length: count }, (_, at) => ({
    index: (from + at) as LogIndex,
    term: 1 as Term,
    payload: NOOP,
  }));
}
