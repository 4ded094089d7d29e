import type { SessionMark } from "../../wire/codec/kv-command.ts";
import { readValuesMark, type TwinOutcome } from "./twin-record.ts";

interface TwinSession {
  acknowledged: number;
  readonly outcomes: Map<number, TwinOutcome>;
}

/** The reference model of exactly-once sessions: executed writes and their outcomes. */
export class TwinSessions {
  readonly #sessions = new Map<number, TwinSession>();

  begin(id: number): void {
    this.#sessions.set(id, { acknowledged: 0, outcomes: new Map() });
  }

  end(id: number): void {
    this.#sessions.delete(id);
  }

  /** Executes a new write, or returns the cached outcome of a duplicate. */
  run(
    { id, sequence, acknowledged }: SessionMark,
    revision: number,
    execute: () => TwinOutcome,
  ): TwinOutcome {
    const session = this.#sessions.get(id);
    const refused = { succeeded: false, revision, existed: false, detail: "" };
    if (session === undefined) return { ...refused, refusal: "SESSION_EXPIRED" };
    session.acknowledged = Math.max(session.acknowledged, acknowledged);
    if (sequence <= session.acknowledged) return { ...refused, refusal: "INVALID_REQUEST" };
    const known = session.outcomes.get(sequence);
    if (known !== undefined) return known;
    const outcome = execute();
    session.outcomes.set(sequence, {
      ...outcome,
      detail: outcome.detail.split(readValuesMark)[0]!,
    });
    return outcome;
  }
}
