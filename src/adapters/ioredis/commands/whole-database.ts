import { isEngineError } from "../../../base/errors.ts";
import type { Binary } from "../binary.ts";
import { refuseBullmqPattern } from "../bullmq-keys.ts";
import { globOf } from "../glob.ts";
import { failSyntax, type Reply } from "../reply.ts";
import { type Database, withOutcome } from "../store/database.ts";
import { DATABASE_COUNT, type Databases } from "../store/databases.ts";
import { isLong, selectionOf, shortNameIn, typeOfHead, under, unpack } from "../store/layout.ts";
import { type Row, Snapshot } from "../store/snapshot.ts";
import type { Args, Arity, Commands, DatabaseCommand } from "./command.ts";
import { deleteKeys } from "./keys.ts";
import { cursorOf, scanOptionsOf, scanStep } from "./scan.ts";

/** One transaction can delete this many keys of any type and length. */
export const DELETE_PART_KEYS = 500;
/** No transaction can delete more under the engine's default limits. */
const atomicDeleteKeysMax = 10_000;
const keysPerStep = 5_000;

export const DATABASE_COMMANDS: Commands = {
  scan: onDatabase({ min: 1 }, scan),
  keys: onDatabase(1, keys),
  dbsize: onDatabase(0, async (databases, db) => {
    const { client, layout } = databases.open(db);
    return await new Snapshot(client).count(under(layout.heads));
  }),
  flushdb: onDatabase({ min: 0 }, (databases, db, args) => flush(databases, [db], args)),
  flushall: onDatabase({ min: 0 }, (databases, _db, args) =>
    flush(databases, [...Array(DATABASE_COUNT).keys()], args),
  ),
};

/** Deletes any number of keys: atomically if the engine accepts that, and otherwise in parts. */
export async function deleteMany(database: Database, names: readonly Binary[]): Promise<number> {
  if (names.length <= atomicDeleteKeysMax) {
    const deleted = await deleteAtOnce(database, names).catch(unlessTooLarge);
    if (deleted !== undefined) return deleted;
  }
  return await inSteps(deleteInParts(database, names));
}

function onDatabase(arity: Arity, run: DatabaseCommand["run"]): DatabaseCommand {
  return { kind: "database", arity, run };
}

/** Each step reads the present, so a long scan does not depend on the history. */
function readHeads({ client, layout }: Database, cursor: number, count: number) {
  const read: Parameters<typeof scanStep>[0] = (span, limit) =>
    new Snapshot(client).rows(span, { limit, keysOnly: true });
  return scanStep(read, layout.heads, cursor, count);
}

async function namesOf({ client, layout }: Database, heads: readonly Row[]): Promise<Binary[]> {
  const names: Binary[] = [];
  for (const { key } of heads) {
    const name = shortNameIn(key.slice(layout.heads.length));
    const rows = isLong(name) ? await new Snapshot(client).rows(key) : [{ value: "" }];
    for (const { value } of rows) names.push(unpack(name, value)[0]);
  }
  return names;
}

async function* allNames(database: Database): AsyncGenerator<Binary[]> {
  let cursor = "0";
  do {
    const [next, heads] = await readHeads(database, Number(cursor), keysPerStep);
    yield await namesOf(database, heads);
    cursor = next;
  } while (cursor !== "0");
}

async function scan(databases: Databases, db: number, [text, ...rest]: Args): Promise<Reply> {
  const cursor = cursorOf(text);
  const { count, pattern, matches, type } = scanOptionsOf(rest, "TYPE");
  refuseBullmqPattern(pattern);
  const database = databases.open(db);
  const [next, heads] = await readHeads(database, cursor, count);
  const ofType = heads.filter(({ key }) => type === undefined || typeOfHead(key) === type);
  return [next, (await namesOf(database, ofType)).filter(matches)];
}

async function keys(databases: Databases, db: number, [pattern]: Args): Promise<Reply> {
  refuseBullmqPattern(pattern);
  const matches = globOf(pattern);
  const steps: Binary[][] = [];
  for await (const names of allNames(databases.open(db))) steps.push(names.filter(matches));
  return steps.flat();
}

async function flush(databases: Databases, dbs: readonly number[], args: Args): Promise<Reply> {
  if (args.length > 0 && !/^a?sync$/i.test(args.join(" "))) failSyntax();
  await inSteps(flushEach(databases, dbs));
  return "OK";
}

async function* flushEach(databases: Databases, dbs: readonly number[]): AsyncGenerator<number> {
  for (const db of dbs) {
    const everything = selectionOf(under(databases.layoutOf(db).root));
    const deleted = await databases.client.deleteRange(everything).catch(unlessTooLarge);
    if (deleted !== undefined) {
      yield deleted;
      continue;
    }
    // Parts of the range could take the members of a collection that is created meanwhile.
    const database = databases.open(db);
    for await (const names of allNames(database)) yield* deleteInParts(database, names);
  }
}

async function* deleteInParts(
  database: Database,
  names: readonly Binary[],
): AsyncGenerator<number> {
  for (let at = 0; at < names.length; at += DELETE_PART_KEYS)
    yield await deleteAtOnce(database, names.slice(at, at + DELETE_PART_KEYS));
}

function deleteAtOnce(database: Database, names: readonly Binary[]): Promise<number> {
  return database.transact(async (keyspace) => {
    await keyspace.load(new Set(names));
    return deleteKeys(keyspace, names);
  });
}

/** Sums up what the steps have deleted. Once that is anything, a failure is no longer a refusal. */
async function inSteps(steps: AsyncIterable<number>): Promise<number> {
  let deleted = 0;
  try {
    for await (const count of steps) deleted += count;
    return deleted;
  } catch (error) {
    throw deleted > 0 ? withOutcome(error, "unknown") : error;
  }
}

function unlessTooLarge(error: unknown): undefined {
  const mayBeSize = isEngineError(error, "INVALID_REQUEST") || isEngineError(error, "DISK_FULL");
  if (!mayBeSize || error.outcome !== "rejected") throw error;
  return undefined;
}
