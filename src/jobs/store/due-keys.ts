/*
 * The times at which a worker must act, apart from those of delayed jobs. Each kind has an index under
 * `due/`, sorted by time like `open/delayed/`, and a key under `live/` that announces new entries.
 */
import { sortable } from "../core/sortable.ts";
import type { Draft } from "./draft.ts";
import type { Entry } from "./job-record.ts";
import type { QueueKeys } from "./queue-keys.ts";

/** The value of each kind of entry. */
export interface DueValues {
  /** A job that fails unless it has finished. */
  readonly deadline: Entry;
  /** A group whose next job may be admitted, or the standby key from which all groups are checked. */
  readonly group: { readonly group: string } | { readonly from: string };
  /** A schedule that adds a job. */
  readonly schedule: Entry;
}

export type DueKind = keyof DueValues;

interface Due {
  readonly time: number;
  /** Sets the entry apart from others with its time. */
  readonly name: string;
}

export function dueKey(keys: QueueKeys, kind: DueKind, { time, name }: Due): string {
  return keys.due(kind) + sortable(time) + name;
}

/** Writes an entry, and announces it in `signals` unless that is `null`. */
export function putDue<Kind extends DueKind>(
  draft: Draft,
  keys: QueueKeys,
  kind: Kind,
  due: Due & { readonly value: DueValues[Kind] },
  signals: Draft | null = draft,
): void {
  draft.put(dueKey(keys, kind, due), JSON.stringify(due.value));
  signals?.put(keys.dueWake(kind), "");
}
