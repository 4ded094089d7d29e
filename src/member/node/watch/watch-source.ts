import type { EventVisitor } from "../../../store/kv/history/kv-event.ts";
import type { RevisionEvents } from "../../../store/kv/history/revision-events.ts";

/** The store and history that watches are served from. All operations are synchronous. */
export interface WatchSource {
  readonly revision: number;
  /** The oldest revision whose events have not been compacted. */
  readonly oldestEventRevision: number;
  /**
   * Visits the events of revisions `[from, to)` in order until `visit` returns false. Without `to`,
   * it runs to the end. `from` must be at least `oldestEventRevision`, and the source must not
   * change during the visit.
   */
  events(from: number, to: number | undefined, visit: EventVisitor): void;
  /** Returns the events of one revision without reading them. @internal */
  eventsOf?(revision: number): RevisionEvents;
  /**
   * Called with all events of a revision while its command is being applied, after the state has
   * been updated. Events that are never accessed cost nothing.
   */
  onEvents: ((events: RevisionEvents) => void) | undefined;
  /** Called when `oldestEventRevision` advances. */
  onCompacted: (() => void) | undefined;
  /** Called when an installed snapshot replaces the state. */
  onReplaced: (() => void) | undefined;
}
