import type { AuthState } from "./auth/auth-state.ts";
import type { History, HistoryEvents } from "./history/history.ts";
import type { LeaseTable, LeaseView } from "./leases/lease-table.ts";
import type { IndexedRecords, RecordReader, RecordSource } from "./records/record-reader.ts";
import type { SessionView } from "./sessions/session-table.ts";

/** The state that ranges and compares read. Valid until the next command. */
export interface ReadSource {
  readonly revision: number;
  readonly records: RecordReader;
  readonly history: History;
  readonly leases: LeaseNames;
}

/** Maps between native lease IDs and the IDs that etcd clients use. */
export type LeaseNames = Pick<LeaseTable, "aliasOf" | "hasNoAliases" | "idOf">;

/** All replicated state, as of a point between two commands. */
export interface StoreState {
  readonly revision: number;
  readonly records: RecordSource;
  readonly history: HistoryEvents;
  readonly leases: LeaseView;
  readonly sessions: SessionView;
  readonly auth: AuthState;
  /** See `KvView.hold`. @internal */
  readonly pin?: { hold(): () => void; readonly retiredBytes: number };
}

/** A `StoreState` whose ranges can be counted without a scan. */
export interface IndexedState extends StoreState {
  readonly records: IndexedRecords;
}
