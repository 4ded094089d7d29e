import type { StoreOrigin } from "../../../raft/ports/storage-engine.ts";
import { RESTORED_REVISION_GAP } from "../../../store/kv/snapshot/restore-backup.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../../wire/codec/write-marks.ts";

/** Revisions from here on come from a clock. As microseconds, this is a time in 1978. */
const clockRevisionsFrom = 2 ** 48;
/** A clock after the year 2112 is wrong, and could use up the safe integers. */
const clockRevisionsTo = 2 ** 52;

/**
 * Returns the revision from which a restored store continues (rule: restore-as-new-cluster). That
 * is the Unix time in microseconds, which no earlier store has reached, because none issues a
 * million revisions a second. If the clock is not above the known revisions, the store skips one to
 * two billion. The clock still chooses how many, so that two such restores are unlikely to overlap.
 */
export function restoredRevision(
  revision: number,
  origin: StoreOrigin | undefined,
  wallMs: number,
): number {
  const floor = Math.max(revision, origin?.highestRevision ?? 0);
  const micros = Math.max(0, Math.floor(wallMs * 1_000));
  if (micros >= provisionalRevision(floor) && micros < clockRevisionsTo) return micros;
  return floor + RESTORED_REVISION_GAP + (micros % RESTORED_REVISION_GAP);
}

/**
 * Returns the revision with which every member of a restored cluster starts. A revision that came
 * from a clock rises by only one, so that it does not overtake the clock.
 */
export function provisionalRevision(revision: number): number {
  return revision + (revision < clockRevisionsFrom ? RESTORED_REVISION_GAP : 1);
}

/**
 * Returns the command with which a new leader moves a restored cluster on from its provisional
 * revision, or `undefined` if the store, which is at `revision`, has left that behind.
 *
 * The command is logged with the leader's noop, so a log that has a later entry of that term has the
 * command too. No write can precede it, and neither can the addition of a member without an origin.
 */
export function raiseCommand(
  revision: number,
  origin: StoreOrigin | undefined,
  wallMs: number,
): Uint8Array | undefined {
  if (revision !== origin?.provisionalRevision) return undefined;
  const toRevision = restoredRevision(revision, origin, wallMs);
  return encodeKvWrite(new Slab(), { kind: "begin", fromRevision: revision, toRevision });
}
