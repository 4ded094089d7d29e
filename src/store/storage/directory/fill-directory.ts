import { EngineError } from "../../../base/errors.ts";
import { errnoOf, naming } from "../storage-errors.ts";
import { claimDirectory, LOCK_NAME } from "./data-directory.ts";
import { dataFiles, finishedFiles } from "./data-files.ts";
import { type ExchangeContext, exchangeFiles, finishExchange, PREPARED_NAME } from "./exchange.ts";
import { removeTree } from "./remove-tree.ts";

/**
 * Atomically fills an empty directory with the data directory that `make` builds at the path it is
 * given. The target may be a fresh mount. It is created if missing, and removed again if `make`
 * fails.
 *
 * @throws EngineError `INVALID_REQUEST` if the directory is not empty. Also rethrows errors from
 *   `make`.
 */
export async function fillDirectory(
  context: ExchangeContext,
  make: (directory: string) => Promise<void>,
): Promise<void> {
  const advice = "stop everything that uses it and move it away, or choose a new directory";
  if (!(await fillIfEmpty(context, make, advice))) throw notEmpty(context.directory);
}

/**
 * Like `fillDirectory`, but resolves to whether the directory was empty. `advice` is for the message
 * of `DATA_DIR_LOCKED`.
 */
export async function fillIfEmpty(
  context: ExchangeContext,
  make: (directory: string) => Promise<void>,
  advice?: string,
): Promise<boolean> {
  const { directory, fileSystem } = context;
  const prepared = { ...context, directory: `${directory}/${PREPARED_NAME}` };
  const before = await naming("reading", directory, () => fileSystem.stat(directory));
  const lock = await claimDirectory(fileSystem, directory, advice);
  let isFilled = false;
  try {
    await finishExchange(context);
    if ((await dataFiles(context)).length > 0) return false;
    await make(prepared.directory);
    const take = await finishedFiles(prepared);
    await exchangeFiles(context, { away: [], take, keptIn: "" });
    isFilled = true;
    return true;
  } finally {
    if (!isFilled) await removeTree(fileSystem, prepared.directory);
    await lock.release();
    if (!isFilled && before === undefined) await removeEmpty(context);
  }
}

/** Removes the directory unless another process has put something in it. */
async function removeEmpty({ directory, fileSystem }: ExchangeContext): Promise<void> {
  try {
    await fileSystem.rmdir(`${directory}/${LOCK_NAME}`);
    await fileSystem.rmdir(directory);
  } catch (error) {
    if (errnoOf(error) !== "ENOTEMPTY") throw error;
  }
}

function notEmpty(directory: string): EngineError {
  return new EngineError(
    "INVALID_REQUEST",
    `${directory} is not empty; restore a backup into a new or empty directory`,
  );
}
