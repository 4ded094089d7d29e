import type { Crc32 } from "../crc32.js";
import type { FileSystem } from "../file-system.js";
import { readSmallFile, replaceSmallFile } from "../small-file.js";
import { dataCorruption, naming } from "../storage-errors.js";
import { formatCheckedJson, parseCheckedJson } from "./checked-json.js";
import { checkDirectory, pathDamage, refuseWrongKind } from "./file-kinds.js";
import { removeTree } from "./remove-tree.js";

/**
 * Replaces files of a data directory, all of them or none, whatever ends the process. Beside its
 * usual content the directory then has:
 *
 * - `prepared/`: a data directory in itself, with what is to take a place. Worth nothing until
 * - `exchange.json` is there: the decision, with all that has to be moved. From then on whoever
 *   opens the directory finishes it first;
 * - `damaged-TIME/`: what was set aside. Nothing here is ever removed by the engine.
 *
 * Everything is set aside, durably, before anything takes a place; so a file that is in both lists
 * was set aside already when it is found in `damaged-TIME/`.
 *
 * An order of renames that leaves a good directory after each step would do without that file, but it
 * would need a proof of its own for each kind of repair.
 */
export interface Exchange {
  /** Set aside: paths within the data directory, such as `log/0000000000000001.log`. */
  readonly away: readonly string[];
  /** Paths within `prepared/`, which are the same within the data directory afterwards. */
  readonly take: readonly string[];
  /** Name of the directory that keeps what is set aside; must be new. */
  readonly keptIn: string;
}

export interface ExchangeContext {
  /** The data directory, whose lock the caller has. */
  readonly directory: string;
  readonly fileSystem: FileSystem;
  readonly crc32: Crc32;
}

export const PREPARED_NAME = "prepared";
export const EXCHANGE_NAME = "exchange.json";

/** Whether an exchange has made, or may have left, this name in a data directory. */
export function isOfExchange(name: string): boolean {
  return (
    name === PREPARED_NAME ||
    name === EXCHANGE_NAME ||
    name === `${EXCHANGE_NAME}.tmp` ||
    name.startsWith(KEPT_PREFIX)
  );
}

/** Decides on an exchange and carries it out. */
export async function exchangeFiles(context: ExchangeContext, exchange: Exchange): Promise<void> {
  const { directory, fileSystem, crc32 } = context;
  const bytes = formatCheckedJson({ ...exchange }, crc32);
  await naming("writing", `${directory}/${EXCHANGE_NAME}`, () =>
    replaceSmallFile(fileSystem, directory, EXCHANGE_NAME, bytes),
  );
  await finishExchange(context);
}

/**
 * Finishes an exchange that was decided on, if there is one, and removes what was prepared for one
 * that was not. May itself be cut short. Gives what it finished.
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
  const { directory, fileSystem, crc32 } = context;
  const path = `${directory}/${EXCHANGE_NAME}`;
  return naming("reading", path, async () => {
    const status = await fileSystem.stat(path);
    if (status === undefined) return undefined;
    refuseWrongKind(path, status, "file");
    const bytes = await readSmallFile(fileSystem, path, status.bytes);
    // Whoever wrote it may have been killed before it synced the name.
    await fileSystem.syncDirectory(directory);
    const exchange = parseCheckedJson(path, bytes, crc32) as Exchange;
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
    // A file that is still to be set aside is the old one of that name.
    if ((await has(`${PREPARED_NAME}/${path}`)) || (!pending.has(path) && (await has(path))))
      continue;
    throw missing(`${PREPARED_NAME}/${path}`);
  }
}

/** Moves what has not been moved yet, durably. */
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

/** A name for what is set aside now, which the directory does not have yet. */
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
