import type { FileSystem } from "../file-system.ts";
import { readSmallFile, replaceSmallFile } from "../small-file.ts";
import { dataCorruption, naming } from "../storage-errors.ts";
import { formatCheckedJson, parseCheckedJson } from "./checked-json.ts";
import { checkDirectory, pathDamage, refuseWrongKind } from "./file-kinds.ts";
import { removeTree } from "./remove-tree.ts";

/**
 * An exchange replaces files in a data directory atomically, even if the process crashes. It adds
 * these entries to the directory:
 *
 * - `prepared/`: a complete data directory with the replacement files. It is ignored until
 *   `exchange.json` exists.
 * - `exchange.json`: the commit point, which lists every move. Once it exists, any process that
 *   opens the directory finishes the exchange first.
 * - `damaged-TIME/`: the files that were set aside. The engine never deletes them.
 *
 * All old files are set aside durably before any new file moves in. So a path that is in both
 * `away` and `take` has already been set aside if it exists in `damaged-TIME/`.
 *
 * Ordering the renames so that every step leaves a valid directory would avoid `exchange.json`, but
 * would need a separate proof for each kind of repair.
 */
export interface Exchange {
  /** Files to set aside, relative to the data directory, such as `log/0000000000000001.log`. */
  readonly away: readonly string[];
  /** Files to move from `prepared/` to the same relative path in the data directory. */
  readonly take: readonly string[];
  /** Name of the directory for the files set aside. It must not exist yet. */
  readonly keptIn: string;
}

export interface ExchangeContext {
  /** The data directory. The caller must hold its lock. */
  readonly directory: string;
  readonly fileSystem: FileSystem;
}

export const PREPARED_NAME = "prepared";
export const EXCHANGE_NAME = "exchange.json";

/** Whether a file exchange may have created an entry with this name in a data directory. */
export function isExchangeName(name: string): boolean {
  return (
    name === PREPARED_NAME ||
    name === EXCHANGE_NAME ||
    name === `${EXCHANGE_NAME}.tmp` ||
    name.startsWith(KEPT_PREFIX)
  );
}

/** Commits an exchange and carries it out. */
export async function exchangeFiles(context: ExchangeContext, exchange: Exchange): Promise<void> {
  const { directory, fileSystem } = context;
  const bytes = formatCheckedJson({ ...exchange });
  await naming("writing", `${directory}/${EXCHANGE_NAME}`, () =>
    replaceSmallFile(fileSystem, directory, EXCHANGE_NAME, bytes),
  );
  await finishExchange(context);
}

/**
 * Finishes a committed exchange, if any, and returns it. Removes the prepared files of an
 * uncommitted exchange. Safe to interrupt.
 *
 * @throws FileDamage before anything is moved, if the exchange cannot be read or carried out
 */
export async function finishExchange(context: ExchangeContext): Promise<Exchange | undefined> {
  const { directory, fileSystem } = context;
  const prepared = `${directory}/${PREPARED_NAME}`;
  const exchange = await readExchange(context);
  const hasPrepared = await checkDirectory(fileSystem, prepared);
  await naming("replacing files in", directory, async () => {
    if (exchange !== undefined) {
      await refuseMissingFiles(context, exchange);
      const { away, take, keptIn } = exchange;
      await moveAll(fileSystem, away, directory, `${directory}/${keptIn}`);
      await moveAll(fileSystem, take, prepared, directory);
      await fileSystem.unlink(`${directory}/${EXCHANGE_NAME}`);
      await fileSystem.syncDirectory(directory);
    }
    if (hasPrepared) await removeTree(fileSystem, prepared);
  });
  return exchange;
}

async function readExchange(context: ExchangeContext): Promise<Exchange | undefined> {
  const { directory, fileSystem } = context;
  const path = `${directory}/${EXCHANGE_NAME}`;
  return naming("reading", path, async () => {
    const status = await fileSystem.stat(path);
    if (status === undefined) return undefined;
    refuseWrongKind(path, status, "file");
    const bytes = await readSmallFile(fileSystem, path, status.bytes);
    // The writer may have been killed before it synced the directory.
    await fileSystem.syncDirectory(directory);
    const exchange = parseCheckedJson(path, bytes) as Exchange;
    if (isExchange(exchange)) return exchange;
    throw dataCorruption(path, 0, "it is not a list of files to move");
  });
}

function isExchange({ away, take, keptIn }: Exchange): boolean {
  if (![away, take].every((paths) => Array.isArray(paths) && paths.every(isInside))) return false;
  return away.length === 0 || (isInside(keptIn) && keptIn.startsWith(KEPT_PREFIX));
}

/** Whether `path` is relative and stays within its directory. */
function isInside(path: unknown): boolean {
  return typeof path === "string" && path.split("/").every((part) => !/^\.{0,2}$/.test(part));
}

/** Each file must be at its source or, if an earlier attempt moved it, at its destination. */
async function refuseMissingFiles(
  { directory, fileSystem }: ExchangeContext,
  { away, take, keptIn }: Exchange,
): Promise<void> {
  const has = async (path: string): Promise<boolean> =>
    (await fileSystem.stat(`${directory}/${path}`)) !== undefined;
  const missing = (path: string): Error =>
    pathDamage(`${directory}/${EXCHANGE_NAME}`, `it lists ${path}, which is missing`);
  const pending = new Set<string>();
  for (const path of away) {
    if (await has(`${keptIn}/${path}`)) continue;
    if (!(await has(path))) throw missing(path);
    pending.add(path);
  }
  for (const path of take) {
    // If the path has yet to be set aside, the file there is still the old one.
    if ((await has(`${PREPARED_NAME}/${path}`)) || (!pending.has(path) && (await has(path))))
      continue;
    throw missing(`${PREPARED_NAME}/${path}`);
  }
}

/** Durably moves the files that have not been moved yet. */
export async function moveAll(
  fileSystem: FileSystem,
  paths: readonly string[],
  from: string,
  to: string,
): Promise<void> {
  const parents = new Set(paths.map((path) => parentOf(`${to}/${path}`)));
  for (const parent of parents) await fileSystem.mkdir(parent);
  for (const path of paths) {
    if ((await fileSystem.stat(`${to}/${path}`)) !== undefined) continue;
    await fileSystem.rename(`${from}/${path}`, `${to}/${path}`);
  }
  for (const path of paths) parents.add(parentOf(`${from}/${path}`));
  for (const parent of parents) await fileSystem.syncDirectory(parent);
}

/** Returns an unused `damaged-TIME` name for the given time. */
export async function newKeptName(
  { directory, fileSystem }: ExchangeContext,
  wallMs: number,
): Promise<string> {
  const time = new Date(wallMs).toISOString().slice(0, 19).replaceAll(":", "-");
  for (let attempt = 1; ; attempt++) {
    const name = `${KEPT_PREFIX}${time}${attempt === 1 ? "" : `-${attempt}`}`;
    const path = `${directory}/${name}`;
    const status = await naming("reading", path, () => fileSystem.stat(path));
    if (status === undefined) return name;
  }
}

function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/"));
}

const KEPT_PREFIX = "damaged-";
