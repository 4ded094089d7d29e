import { expect, it } from "vitest";
import type { LogIndex } from "../../../base/ids.ts";
import {
  SNAPSHOT_NAMESPACE,
  type SnapshotRecord,
  type StateMachine,
  type StateSnapshot,
} from "../../../raft/ports/state-machine.ts";
import type { StateMachineSubject } from "./describe-state-machine.ts";

/** A machine that implements `snapshot` and `restore`. */
type Restorable<Machine extends StateMachine> = Machine &
  Required<Pick<StateMachine, "snapshot" | "restore">>;

/** Defines the contract tests for machines that implement `snapshot` and `restore`. */
export function defineSnapshotTests<Machine extends StateMachine>(
  current: () => StateMachineSubject<Machine>,
): void {
  it("implements both snapshot and restore, or neither", () => {
    const machine = current().create();
    expect(typeof machine.restore).toBe(typeof machine.snapshot);
  });

  const check = (title: string, test: (subject: RestorableSubject<Machine>) => void) => {
    it(title, () => {
      const subject = current();
      if (subject.create().snapshot !== undefined) test(subject as RestorableSubject<Machine>);
    });
  };
  defineRoundTripTests(check);
  defineReadingTests(check);
  defineRestorationTests(check);
}

interface RestorableSubject<Machine extends StateMachine>
  extends Omit<StateMachineSubject<Machine>, "create"> {
  create(): Restorable<Machine>;
}

type Check<Machine extends StateMachine> = (
  title: string,
  test: (subject: RestorableSubject<Machine>) => void,
) => void;

function defineRoundTripTests<Machine extends StateMachine>(check: Check<Machine>): void {
  check("restores from a snapshot at any entry and then behaves identically", (subject) => {
    const { create, commands, fingerprint } = subject;
    for (let at = 0; at <= commands.length; at++) {
      const machine = create();
      for (const command of commands.slice(0, at)) applyNext(machine, command);
      const rebuilt = restored(create(), readOut(machine.snapshot()), machine.lastApplied);
      expect(fingerprint(rebuilt)).toEqual(fingerprint(machine));
      expect(rebuilt.lastApplied).toBe(at);
      for (const command of commands.slice(at)) {
        rebuilt.validate(command);
        expect(applyNext(rebuilt, command)).toEqual(applyNext(machine, command));
        expect(fingerprint(rebuilt)).toEqual(fingerprint(machine));
      }
    }
  });

  check("produces the same snapshot after a restore", ({ create, commands }) => {
    const machine = create();
    for (const command of commands) applyNext(machine, command);
    const records = readOut(machine.snapshot());
    const rebuilt = restored(create(), records, machine.lastApplied);
    expect(readOut(rebuilt.snapshot())).toEqual(records);
  });
}

function defineReadingTests<Machine extends StateMachine>(check: Check<Machine>): void {
  check("keeps a snapshot frozen while later commands are applied", (subject) => {
    const { create, commands } = subject;
    const machine = create();
    const held: { snapshot: StateSnapshot; records: readonly SnapshotRecord[] }[] = [];
    for (const command of commands) {
      const snapshot = machine.snapshot();
      expect(snapshot.lastApplied).toBe(machine.lastApplied);
      // Read part of the snapshot before the next command and the rest after it.
      const first = copied(snapshot.next(1));
      held.push({ snapshot, records: readOut(machine.snapshot()) });
      expect(first).toEqual(held.at(-1)!.records.slice(0, first.length));
      applyNext(machine, command);
    }
    for (const { snapshot, records } of held) {
      const rest = readOut(snapshot);
      expect(rest).toEqual(records.slice(records.length - rest.length));
    }
  });

  check("reads a snapshot in chunks of any size, each with at least one record", (subject) => {
    const machine = subject.create();
    for (const command of subject.commands) applyNext(machine, command);
    const records = readOut(machine.snapshot());
    for (const bytesMax of [1, 20, 300]) {
      expect(readOut(machine.snapshot(), bytesMax)).toEqual(records);
    }
    const snapshot = machine.snapshot();
    for (let left = records.length; left > 0;) left -= snapshot.next(1).length;
    expect(snapshot.next(1)).toEqual([]);
    expect(snapshot.next(1)).toEqual([]);
  });

  check("uses only state machine namespaces, with a unique key per record", (subject) => {
    const machine = subject.create();
    for (const command of subject.commands) applyNext(machine, command);
    const keys = readOut(machine.snapshot()).map(({ key }) => key);
    for (const key of keys) {
      expect(key[0]).toBeGreaterThanOrEqual(SNAPSHOT_NAMESPACE.stateMachineFrom);
    }
    expect(new Set(keys.map(String)).size).toBe(keys.length);
  });

  check("allows releasing a snapshot at any time, more than once", ({ create, commands }) => {
    const machine = create();
    const snapshot = machine.snapshot();
    snapshot.next(1);
    snapshot.release();
    snapshot.release();
    for (const command of commands) applyNext(machine, command);
    expect(machine.lastApplied).toBe(commands.length);
  });
}

function defineRestorationTests<Machine extends StateMachine>(check: Check<Machine>): void {
  check("serves the old state until a restore finishes", (subject) => {
    const { create, commands, fingerprint } = subject;
    const source = create();
    for (const command of commands) applyNext(source, command);
    const machine = create();
    const empty = fingerprint(machine);
    const before = readOut(machine.snapshot());
    const frozen = machine.snapshot();
    const restoration = machine.restore();
    for (const record of readOut(source.snapshot())) restoration.add(record);
    expect(fingerprint(machine)).toEqual(empty);
    expect(machine.lastApplied).toBe(0);
    restoration.finish(source.lastApplied);
    expect(fingerprint(machine)).toEqual(fingerprint(source));
    expect(machine.lastApplied).toBe(source.lastApplied);
    // A snapshot taken before the restore still shows the old state.
    expect(readOut(frozen)).toEqual(before);
  });

  check("is unaffected by an abandoned restore", (subject) => {
    const { create, commands, fingerprint } = subject;
    const machine = create();
    const records = readOut(machine.snapshot());
    for (const command of commands) applyNext(machine, command);
    const state = fingerprint(machine);
    const restoration = machine.restore();
    for (const record of records) restoration.add(record);
    expect(fingerprint(machine)).toEqual(state);
  });

  check("replaces the whole state, even with a smaller one", (subject) => {
    const { create, commands, fingerprint } = subject;
    const empty = readOut(create().snapshot());
    const machine = create();
    for (const command of commands) applyNext(machine, command);
    restored(machine, empty, (machine.lastApplied + 5) as LogIndex);
    expect(fingerprint(machine)).toEqual(fingerprint(create()));
    expect(machine.lastApplied).toBe(commands.length + 5);
  });
}

function applyNext<Result>(machine: StateMachine<Result>, command: Uint8Array): Result {
  return machine.apply((machine.lastApplied + 1) as LogIndex, command);
}

/** Reads a snapshot's remaining records and releases it. */
function readOut(snapshot: StateSnapshot, bytesMax = 1 << 20): SnapshotRecord[] {
  const records: SnapshotRecord[] = [];
  for (;;) {
    const next = snapshot.next(bytesMax);
    if (next.length === 0) break;
    records.push(...copied(next));
    if (records.length > recordsMax) throw new Error("the snapshot never ends");
  }
  snapshot.release();
  return records;
}

/** Far more records than a few commands can produce. */
const recordsMax = 100_000;

function copied(records: readonly SnapshotRecord[]): SnapshotRecord[] {
  return records.map(({ key, value }) => ({ key: key.slice(), value: value.slice() }));
}

/** Restores a machine, overwriting each record's memory right after it is added. */
function restored<Machine extends StateMachine>(
  machine: Restorable<Machine>,
  records: readonly SnapshotRecord[],
  lastApplied: LogIndex,
): Restorable<Machine> {
  const restoration = machine.restore();
  for (const record of copied(records)) {
    restoration.add(record);
    record.key.fill(0xee);
    record.value.fill(0xee);
  }
  restoration.finish(lastApplied);
  return machine;
}
