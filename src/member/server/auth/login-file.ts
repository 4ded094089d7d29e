/**
 * `lock/logins` lists the etcd logins that are in use, as a JSON array of `RecordedLogin`. It is replaced
 * by a rename, and never synced. Without it, clients must sign in again after a restart.
 */
import { errnoOf } from "../../../base/errno.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import { LOCK_NAME } from "../../../store/storage/directory/data-directory.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import type { OwnedDirectory } from "../../../store/storage/node/owned-directory.ts";
import { replaceFileSync } from "../../../store/storage/node/replace-file.ts";
import type { LoginRecord, RecordedLogin } from "./active-logins.ts";

export async function openLoginFile(
  { path: directory, system }: Pick<OwnedDirectory, "path" | "system">,
  logger: Logger,
): Promise<LoginRecord> {
  const path = `${directory}/${LOCK_NAME}/logins`;
  const restored = await system.files
    .readFile(path, "utf8")
    .then(parseLogins)
    .catch((error: unknown) => {
      if (errnoOf(error) !== "ENOENT")
        logger.warn(`cannot read ${path}, so etcd clients must sign in again: ${String(error)}`);
      return [];
    });
  let isFailing = false;
  const save = (logins: readonly RecordedLogin[]): boolean => {
    try {
      replaceFileSync(path, JSON.stringify(logins), system.pinned);
      isFailing = false;
    } catch (error) {
      if (!isFailing) logger.warn(`cannot write ${path}; retrying: ${String(error)}`);
      isFailing = true;
    }
    return !isFailing;
  };
  return { clock: nodeClock, restored, save };
}

function parseLogins(text: string): RecordedLogin[] {
  const logins: unknown = JSON.parse(text);
  const isLogin = (one: unknown): boolean =>
    Array.isArray(one) && typeof one[0] === "string" && Number.isFinite(one[1]);
  if (Array.isArray(logins) && logins.every(isLogin)) return logins;
  throw new Error("it is not a list of logins");
}
