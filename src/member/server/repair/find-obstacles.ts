import { access, constants, readdir, stat } from "node:fs/promises";
import { LONE_STARTS_NAME, STARTS_NAME } from "../../../store/storage/directory/start-file.ts";
import type { DirectoryRepair } from "../../../store/storage/repair/directory-repair.ts";
import { PENDING_JOIN_NAME } from "../bootstrap/pending-join.ts";
import type { NewestState } from "./load-newest.ts";
import type { StartObstacle } from "./repair-report.ts";

/** Finds problems other than corruption that would stop this user from starting the node. */
export async function findObstacles(
  { directory, findings }: DirectoryRepair,
  newest: NewestState | undefined,
): Promise<readonly StartObstacle[]> {
  const obstacles: StartObstacle[] = [];
  // These files are replaced, not modified in place, so they only need to be readable.
  const read = [LONE_STARTS_NAME, STARTS_NAME].map((name) => `${directory}/${name}`);
  for (const file of [...(await writtenPaths(directory)), ...read]) {
    const mode = constants.R_OK | (read.includes(file) ? 0 : constants.W_OK);
    const errno = await access(file, mode).then(
      () => undefined,
      (error: NodeJS.ErrnoException) => error.code,
    );
    if (errno !== "EACCES" && errno !== "EPERM" && errno !== "EROFS") continue;
    const what = `this user lacks read or write access (${errno})`;
    obstacles.push({ code: "STORAGE_PERMISSION_DENIED", file, what });
  }
  const pending = `${directory}/${PENDING_JOIN_NAME}`;
  if ((await stat(pending).catch(() => undefined))?.isDirectory() === true) {
    obstacles.push({
      code: "INVALID_REQUEST",
      file: pending,
      what: "expected a file but found a directory; remove it",
    });
  }
  if (newest?.state.isRemoved === true) {
    const { index } = newest.state.committedConfiguration.logId;
    const what = `node ${findings.identity?.nodeId} was removed from its cluster by entry ${index} or earlier`;
    obstacles.push({ code: "NODE_REMOVED", file: directory, what });
  }
  return obstacles;
}

/** Lists the directories and files that a node modifies in place, whether or not they exist. */
async function writtenPaths(directory: string): Promise<readonly string[]> {
  const log = `${directory}/log`;
  // An unreadable log directory has already been reported.
  const names = await readdir(log).catch(() => []);
  const segments = names.filter((name) => /\.(?:log|spare)$/.test(name)).sort();
  const folders = [`${directory}/snapshots`, `${directory}/pages`, log];
  return [directory, ...folders, ...segments.map((name) => `${log}/${name}`)];
}
