import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { isEngineError } from "../../../base/errors.ts";
import type { LogIndex } from "../../../base/ids.ts";
import type { StateMachine } from "../../../raft/ports/state-machine.ts";
import { defineSnapshotTests } from "./snapshot-tests.ts";

/** Describes the state machine that the contract suite tests. */
export interface StateMachineSubject<Machine extends StateMachine> {
  /** Creates an empty machine. */
  create(): Machine;
  /**
   * Commands that can be applied in this order to an empty machine. Together they must change its
   * state.
   */
  readonly commands: readonly Uint8Array[];
  /** Commands that `validate` must reject in any state. */
  readonly refused: readonly Uint8Array[];
  /**
   * Returns the whole state in a form that `toEqual` can compare, such as a hash or a full dump.
   */
  fingerprint(machine: Machine): unknown;
}

/**
 * Defines a vitest suite that checks the `StateMachine` contract. Call it in a test file for your
 * own machine; `open` runs before each test. The snapshot tests pass trivially for a machine
 * without `snapshot` and `restore`.
 *
 * @example
 * describeStateMachine("Counter", () => ({
 *   create: () => new Counter(),
 *   commands: [Uint8Array.of(1), Uint8Array.of(2, 3)],
 *   refused: [new Uint8Array(0)],
 *   fingerprint: (counter) => counter.total,
 * }));
 */
export function describeStateMachine<Machine extends StateMachine>(
  name: string,
  open: () => StateMachineSubject<Machine> | Promise<StateMachineSubject<Machine>>,
): void {
  describe(`${name} satisfies the StateMachine contract`, () => {
    let subject: StateMachineSubject<Machine>;
    beforeEach(async () => {
      subject = await open();
    });
    defineProgressTests(() => subject);
    defineValidationTests(() => subject);
    defineDeterminismTests(() => subject);
    defineSnapshotTests(() => subject);
  });
}

function defineProgressTests<Machine extends StateMachine>(
  current: () => StateMachineSubject<Machine>,
): void {
  it("starts empty, before the first log entry", () => {
    const { create, fingerprint } = current();
    expect(create().lastApplied).toBe(0);
    expect(fingerprint(create())).toEqual(fingerprint(create()));
  });

  it("sets lastApplied to the last applied or skipped entry", () => {
    const { create, commands } = current();
    const machine = create();
    let index = 0;
    for (const command of commands) {
      machine.skip(++index as LogIndex);
      expect(machine.lastApplied).toBe(index);
      machine.apply(++index as LogIndex, command);
      expect(machine.lastApplied).toBe(index);
    }
  });

  it("changes state on commands but not on skipped entries", () => {
    const { create, commands, fingerprint } = current();
    const machine = create();
    applyAll(machine, commands);
    const after = fingerprint(machine);
    expect(after).not.toEqual(fingerprint(create()));
    machine.skip((machine.lastApplied + 1) as LogIndex);
    expect(fingerprint(machine)).toEqual(after);
  });
}

function defineValidationTests<Machine extends StateMachine>(
  current: () => StateMachineSubject<Machine>,
): void {
  it("validates well-formed commands without executing them", () => {
    const { create, commands, fingerprint } = current();
    const machine = create();
    for (const command of commands) {
      const before = { at: machine.lastApplied, state: fingerprint(machine) };
      machine.validate(command);
      expect({ at: machine.lastApplied, state: fingerprint(machine) }).toEqual(before);
      machine.apply((machine.lastApplied + 1) as LogIndex, command);
    }
  });

  it("rejects invalid commands with INVALID_REQUEST and no side effects", () => {
    const { create, commands, refused, fingerprint } = current();
    const machine = create();
    applyAll(machine, commands);
    const before = { at: machine.lastApplied, state: fingerprint(machine) };
    for (const command of refused) {
      const error = thrownBy(() => machine.validate(command));
      expect(isEngineError(error, "INVALID_REQUEST"), `${command} gave ${error}`).toBe(true);
      expect({ at: machine.lastApplied, state: fingerprint(machine) }).toEqual(before);
    }
  });
}

function defineDeterminismTests<Machine extends StateMachine>(
  current: () => StateMachineSubject<Machine>,
): void {
  it("produces the same results and state on every node", () => {
    const { create, commands, fingerprint } = current();
    const leader = create();
    const follower = create();
    for (const command of commands) {
      const index = (leader.lastApplied + 1) as LogIndex;
      leader.validate(command);
      expect(follower.apply(index, atOffset(command))).toEqual(leader.apply(index, command));
      expect(fingerprint(follower)).toEqual(fingerprint(leader));
    }
  });

  it("uses neither the clock nor randomness", () => {
    const { create, commands } = current();
    const machine = create();
    forbidClockAndRandomness();
    applyAll(machine, commands);
    expect(machine.lastApplied).toBe(commands.length);
  });

  it("never modifies a command's bytes, which belong to the log", () => {
    const { create, commands } = current();
    const machine = create();
    const copies = commands.map((command) => command.slice());
    for (const command of commands) {
      machine.validate(command);
      machine.apply((machine.lastApplied + 1) as LogIndex, command);
    }
    expect(commands).toEqual(copies);
  });
}

/** Applies `commands` after the machine's last applied entry. */
function applyAll(machine: StateMachine, commands: readonly Uint8Array[]): void {
  for (const command of commands) machine.apply((machine.lastApplied + 1) as LogIndex, command);
}

/** Copies a command into the middle of a larger buffer, as in a received message. */
function atOffset(command: Uint8Array): Uint8Array {
  const message = new Uint8Array(command.length + 32).fill(0xa5);
  message.set(command, 16);
  return message.subarray(16, 16 + command.length);
}

function thrownBy(call: () => void): unknown {
  try {
    call();
  } catch (error) {
    return error;
  }
  return undefined;
}

/** Makes `Date.now` and `Math.random` throw until the test ends. */
function forbidClockAndRandomness(): void {
  const { now } = Date;
  const { random } = Math;
  onTestFinished(() => {
    Date.now = now;
    Math.random = random;
  });
  Date.now = () => {
    throw new Error("the state machine called Date.now()");
  };
  Math.random = () => {
    throw new Error("the state machine called Math.random()");
  };
}
