import type { WriteRefusal } from "../write-outcome.ts";

export function compacted(revision: number, oldest: number): WriteRefusal {
  const message =
    `revision ${revision} is compacted, the oldest one left is ${oldest}; ` +
    "read the present state, and continue from its revision";
  return { code: "COMPACTED", message };
}

export function futureRevision(revision: number, present: number): WriteRefusal {
  const message = `revision ${revision} does not exist yet, the newest one is ${present}`;
  return { code: "INVALID_REQUEST", message };
}

/** The range of revisions that a store can read. */
export interface ReadableRevisions {
  readonly revision: number;
  readonly history: { readonly oldestRevision: number };
}

/**
 * Returns why a revision cannot be read, or `undefined` if it can. 0 means the current revision.
 */
export function revisionRefusal(
  { revision: present, history }: ReadableRevisions,
  revision: number,
): WriteRefusal | undefined {
  if (revision === 0) return undefined;
  if (revision > present) return futureRevision(revision, present);
  return revision < history.oldestRevision
    ? compacted(revision, history.oldestRevision)
    : undefined;
}
