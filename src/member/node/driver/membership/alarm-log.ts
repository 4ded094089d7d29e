import type { LogIndex } from "../../../../base/ids.ts";
import type { Entry } from "../../../../raft/entry.ts";
import { type Alarm, decodeSystemCommand, isSystemCommand } from "./system-command.ts";

/** The alarms that operators have raised, as this node knows them. */
export interface AlarmState {
  /** The alarms as of the last applied entry. */
  readonly raised: readonly Alarm[];
  /** Whether the log may have a change that is not applied yet. */
  readonly isChanging: boolean;
}

/** For a state machine without system records. */
export const NO_ALARMS: AlarmState = { raised: [], isChanging: false };

interface AppliedAlarms {
  readonly alarms: readonly Alarm[];
  readonly lastApplied: LogIndex;
}

/** Follows the alarms in the state machine, and the entries that will change them. */
export class AlarmLog implements AlarmState {
  readonly #applied: AppliedAlarms;
  #changedAt = 0;

  constructor(applied: AppliedAlarms) {
    this.#applied = applied;
  }

  get raised(): readonly Alarm[] {
    return this.#applied.alarms;
  }

  get isChanging(): boolean {
    return this.#changedAt > this.#applied.lastApplied;
  }

  /** Takes the unapplied entries that recovery has found, and every appended entry. */
  logged(entries: readonly Entry[]): void {
    for (const { index, payload } of entries) {
      if (payload.kind !== "command" || !isSystemCommand(payload.command)) continue;
      const command = decodeSystemCommand(payload.command);
      if (command.kind === "raiseLevel" && command.alarmChange) this.#changedAt = index;
    }
  }
}
