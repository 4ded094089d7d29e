import type { LogIndex } from "../../base/ids.ts";
import type { StateMachine } from "../../raft/ports/state-machine.ts";
import { hashBytes } from "../../simulator/checkers/mirror-log.ts";
import type { AppliedEntry } from "../../simulator/checkers/witness.ts";
import type { ObservedMachine } from "../../simulator/cluster/node-setup.ts";
import type { AppliedRecord } from "./applied-record.ts";

export interface WatchedMachineSetup<Machine extends StateMachine<unknown>> {
  readonly machine: Machine;
  readonly fingerprint: (machine: Machine) => string;
  readonly nodeId: number;
  readonly start: number;
  readonly record: AppliedRecord;
  readonly onApplied: (entry: AppliedEntry) => void;
  readonly report: (problem: string) => void;
}

/** Wraps a user's state machine and checks it after every call. */
export class WatchedMachine<Machine extends StateMachine<unknown>> implements ObservedMachine {
  readonly machine: Machine;
  readonly #setup: WatchedMachineSetup<Machine>;

  constructor(setup: WatchedMachineSetup<Machine>) {
    this.machine = setup.machine;
    this.#setup = setup;
  }

  get lastApplied(): LogIndex {
    return this.machine.lastApplied;
  }

  /** Disables the simulator's state comparison, since this class does its own. */
  stateHash(): undefined {
    return undefined;
  }

  validate(command: Uint8Array): void {
    const before = this.#fingerprint();
    this.#unchanged(command, "validate", () => this.machine.validate(command));
    if (this.#fingerprint() !== before) this.#setup.report("validate changed the state");
  }

  apply(index: LogIndex, command: Uint8Array): unknown {
    const result = this.#unchanged(command, "apply", () => this.machine.apply(index, command));
    this.#applied({ index, hash: hashBytes(command), attempt: undefined }, result);
    return result;
  }

  skip(index: LogIndex): void {
    this.machine.skip(index);
    this.#applied({ index, hash: 0, attempt: undefined }, undefined);
  }

  /** Checks that `call` leaves the command intact, since its bytes are replicated. */
  #unchanged<T>(command: Uint8Array, what: string, call: () => T): T {
    const before = hashBytes(command);
    const result = call();
    if (hashBytes(command) !== before) this.#setup.report(`${what} wrote to the command's bytes`);
    return result;
  }

  #applied(entry: AppliedEntry, result: unknown): void {
    const { nodeId, start, record, report, onApplied } = this.#setup;
    const { index } = entry;
    if (this.lastApplied !== index) {
      report(`lastApplied is ${this.lastApplied} after entry ${index} on node ${nodeId}`);
    }
    const fingerprint = this.#fingerprint();
    const difference = record.compare({ nodeId, start, index, fingerprint, result });
    if (difference !== undefined) report(difference);
    onApplied(entry);
  }

  #fingerprint(): string {
    return this.#setup.fingerprint(this.machine);
  }
}
