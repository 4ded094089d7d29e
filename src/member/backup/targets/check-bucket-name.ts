import { EngineError, isEngineError } from "../../../base/errors.ts";
import { warnOfMistake } from "../../../platform/user-files/typed-path.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { bucketMistake, parseLocation } from "./backup-location.ts";
import type { BackupTarget } from "./backup-target.ts";

const listingMsMax = 5_000;

/**
 * Refuses a mistyped bucket or prefix, unless it has backups (rule: typed-paths). A store that has data
 * also starts if the bucket does not respond. A name without a mistake costs no request.
 *
 * @throws EngineError `INVALID_REQUEST`
 */
export async function checkBucketName(
  backupTo: string,
  open: (signal: AbortSignal) => Pick<BackupTarget, "list">,
  hasData: () => boolean,
): Promise<void> {
  const mistake = bucketMistake(parseLocation(backupTo, "backupTo"));
  if (mistake === undefined) return;
  const problem = `backupTo ${mistake.problem}`;
  const listing = new AbortController();
  const { signal } = listing;
  const timer = nodeClock.setTimer(listingMsMax, () => listing.abort());
  let mayHaveBackups: boolean;
  try {
    mayHaveBackups = (await open(signal).list()).length > 0;
  } catch (cause) {
    if (!isEngineError(cause) && !signal.aborted) throw cause;
    mayHaveBackups = hasData();
    // A corrected name could hide the backups from `restoreIfEmpty`.
    const message = `${problem}, and cannot be listed; ${mistake.fix}, unless it has backups`;
    if (!mayHaveBackups) throw new EngineError("INVALID_REQUEST", message, { cause });
  } finally {
    timer.cancel();
  }
  if (!mayHaveBackups) throw new EngineError("INVALID_REQUEST", `${problem}; ${mistake.fix}`);
  warnOfMistake(
    `${problem}. Using ${JSON.stringify(backupTo)} anyway, because it may have backups. ` +
      "A restore needs exactly this name",
  );
}
