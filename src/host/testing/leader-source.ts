import type { NodeId, Term } from "../../base/ids.ts";
import type { LeaderInfo } from "../../client/api/client-types.ts";

/** A source of leader changes that a test controls. */
export class ScriptedLeaders {
  current: LeaderInfo | undefined;
  ended = false;
  readonly listeners = new Set<() => void>();

  subscribe(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => {
      this.listeners.delete(listener);
    };
  }

  /** Sets the current leader; `undefined` means no leader. */
  set(leaderId: number | undefined): void {
    this.current =
      leaderId === undefined ? undefined : { leaderId: leaderId as NodeId, term: 1 as Term };
    this.#notify();
  }

  end(): void {
    this.ended = true;
    this.current = undefined;
    this.#notify();
  }

  #notify(): void {
    for (const listener of [...this.listeners]) listener();
  }
}
