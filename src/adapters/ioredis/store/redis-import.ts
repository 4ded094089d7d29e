/*
 * The unit of an import is one Redis key: its head, its members and its garbage entry (see layout.ts). A head
 * counts its members, so the records of two states must never meet under one id.
 *
 * An export has a database's heads before all its members. An import therefore stages each collection in the
 * store, which keeps its own memory bounded:
 *
 * 1. A head becomes a garbage entry that is never due, under a new id.
 * 2. A member is written under the new id, if that entry exists. Other members belong to a key that is kept,
 *    or were garbage when they were exported.
 * 3. After the database's last line, each staged collection takes its key in one commit, as a command would.
 *
 * No reader sees a staged collection. The next import into the database deletes those of an interrupted one.
 */
import { createHash } from "node:crypto";
import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { CallOptions } from "../../../client/api/client-types.ts";
import type { EngineClient } from "../../../client/api/engine-client.ts";
import { type TxnCondition, type TxnStep, txnParts } from "../../../client/api/kv/txn-steps.ts";
import { type Binary, bytesOf, textOf } from "../binary.ts";
import { newId } from "./collection.ts";
import { CommitPlan } from "./commit-plan.ts";
import { Keyspace } from "./keyspace.ts";
import {
  Layout,
  selectionOf,
  shortNameIn,
  type Type,
  typeOfHead,
  under,
  unpack,
} from "./layout.ts";
import { Snapshot, type StoredRow } from "./snapshot.ts";

/** A line of an export. */
interface ImportedLine {
  readonly number: number;
  readonly key: Binary;
  readonly value: Uint8Array;
  readonly exportId: string | undefined;
}

interface Setup {
  readonly client: EngineClient;
  readonly keepExisting: boolean;
  readonly bounds: CallOptions;
  /** Only looks for faults in the lines, and writes nothing. */
  readonly isCheck: boolean;
  readonly nowMs: () => number;
  /** Returns the error for a line. `problem` completes "line 7 …". */
  readonly refusal: (number: number, problem: string) => Error;
}

interface Head {
  readonly kind: "head";
  readonly number: number;
  readonly name: Binary;
  readonly type: Type;
  readonly expiresAtMs: number;
  /** A string's value, or `ID:SIZE:MARK`. */
  readonly text: Binary;
}

interface Member {
  readonly kind: "member";
  readonly number: number;
  readonly id: string;
  /** The key, relative to its collection. */
  readonly rest: Binary;
  readonly value: Uint8Array;
}

/** A head that is ready to take its key. A collection has its staging entry. */
interface Arrival extends Head {
  readonly entry?: StoredRow;
}

/** The lines of one database in one export. */
interface Database {
  readonly layout: Layout;
  readonly exportId: string | undefined;
  readonly firstLine: number;
  /** Makes the new ids differ from those of every other import. */
  readonly salt: string;
  /** How many records its heads count, and how many its lines have. */
  recordsWanted: number;
  records: number;
  staged: number;
}

const batch = { keysMax: 500, bytesMax: 512 * 1024 };
const stagedDueMs = 0xffff_ffff_ffff;
/** How often a key that the application keeps changing is read again. */
const attemptsMax = 100;
const recordsPerMember = { string: 0, list: 1, set: 1, hash: 1, zset: 2 } as const;
/** The prefix is the user's choice, so a key is known by what follows the number of its database. */
const shape = /(\d)\/(?:k\/[\da-f]{11}:|m\/([\w-]{22})\/|g\/([\da-f]{12})[\w-]{22}$)/;

/** Keeps or replaces whole Redis keys, from the lines of an export. @internal */
export class RedisImport {
  written = 0;
  kept = 0;
  expired = 0;
  /** Whether the store has changed, or may still change. */
  mayHaveWritten = false;
  readonly #setup: Setup;
  #database: Database | undefined;
  /** The last root that has turned out to hold no database. */
  #plainRoot: Binary | undefined;
  #pending: (Head | Member)[] = [];
  #pendingBytes = 0;

  constructor(setup: Setup) {
    this.#setup = setup;
  }

  /** The first line that has been taken, but may not be imported yet. */
  get nextLine(): number {
    return this.#database?.firstLine ?? Number.POSITIVE_INFINITY;
  }

  /** Whether `take` needs to see the line with this key. */
  static mayOwn(key: Binary): boolean {
    return shape.test(key);
  }

  /** Resolves to false if the line is not part of a Redis database. */
  async take(line: ImportedLine): Promise<boolean> {
    const match = shape.exec(line.key);
    if (match === null) return false;
    const [start, db, id, due] = match;
    const layout = new Layout(line.key.slice(0, match.index), Number(db));
    if (id !== undefined) {
      const { number, value } = line;
      const rest = line.key.slice(match.index + start.length);
      return await this.#takeMember(layout, line, { kind: "member", number, id, rest, value });
    }
    const value = Buffer.from(line.value).toString("latin1");
    if (due !== undefined) {
      const isEntry =
        value === "" || value.startsWith(layout.heads) || Number.parseInt(due, 16) === stagedDueMs;
      if (!isEntry) return false;
      // A collection that expires gets a new entry when it takes its key.
      await this.#enter(layout, line);
      this.kept += 1;
      return true;
    }
    const head = this.#headOf(layout, line, value);
    if (head === undefined) return false;
    const database = await this.#enter(layout, line);
    if (head.expiresAtMs !== 0 && head.expiresAtMs <= this.#setup.nowMs()) this.expired += 1;
    else {
      database.recordsWanted += recordsOf(head);
      await this.#add(head, line);
    }
    return true;
  }

  /** Completes the current database. Call it after the last line. */
  async finish(): Promise<void> {
    const database = this.#database;
    if (database === undefined) return;
    const { layout, firstLine, records, recordsWanted } = database;
    if (records < recordsWanted) {
      const what = `starts a Redis database whose collections have ${recordsWanted} keys under "m/", but the input has ${records}`;
      throw this.#setup.refusal(firstLine, `${what}; ${wholeDatabase(layout)}`);
    }
    await this.#flush();
    while (database.staged > 0) {
      const entries = await this.#stagedEntries(layout);
      const own = entries.map((entry) => ({ ...JSON.parse(entry.value), entry }));
      if (own.length === 0 || own.some(({ salt }) => salt !== database.salt))
        throw overtaken(layout);
      await this.#inParts(own, (part) => this.#publish(part));
      database.staged -= own.length;
    }
    this.#database = undefined;
  }

  #headOf(layout: Layout, { key, number }: ImportedLine, value: Binary): Head | undefined {
    const type: Type | undefined = typeOfHead(key);
    const [name, payload] = unpack(shortNameIn(key.slice(layout.heads.length)), value);
    // The name's hash tells a head from a user's key that looks like one.
    if (type === undefined || layout.headsOf(name) !== key.slice(0, -1)) return undefined;
    const pattern = type === "string" ? /^(\d+):(.*)$/s : /^(\d+):([\w-]{22}:\d+:-?\d+)$/;
    const [, expiry, text] = pattern.exec(payload) ?? [];
    if (text === undefined)
      throw this.#setup.refusal(number, "is a Redis key whose value is damaged; export it again");
    return { kind: "head", number, name, type, expiresAtMs: Number(expiry), text };
  }

  async #takeMember(layout: Layout, line: ImportedLine, member: Member): Promise<boolean> {
    const database = this.#database;
    if (database?.layout.root === layout.root && database.exportId === line.exportId) {
      database.records += 1;
      await this.#add(member, line);
      return true;
    }
    if (this.#plainRoot === layout.root) return false;
    const shown = { keysOnly: true, limit: 1 };
    const [head] = await new Snapshot(this.#setup.client).rows(under(layout.heads), shown);
    if (head !== undefined && shape.test(head.key)) {
      const what = "is a member of a Redis collection whose head is not in the input";
      throw this.#setup.refusal(line.number, `${what}; ${wholeDatabase(layout)}`);
    }
    this.#plainRoot = layout.root;
    return false;
  }

  async #enter(layout: Layout, { number, exportId }: ImportedLine): Promise<Database> {
    const open = this.#database;
    if (open?.layout.root === layout.root && open.exportId === exportId && open.records === 0)
      return open;
    await this.finish();
    const counts = { recordsWanted: 0, records: 0, staged: 0 };
    this.#database = { layout, exportId, firstLine: number, salt: newId(), ...counts };
    this.#plainRoot = undefined;
    if (!this.#setup.isCheck) await this.#deleteStaged(layout);
    return this.#database;
  }

  async #deleteStaged(layout: Layout): Promise<void> {
    const remove = async (entries: readonly StoredRow[]): Promise<void> => {
      const steps = entries.map((entry): TxnStep => {
        const members = under(layout.membersOf(layout.parseGarbageKey(entry.key).id));
        const deletes = [members, entry.key].map(
          (keys): TxnStep => ({ kind: "delete", keys: selectionOf(keys) }),
        );
        // Its import may still be running, and may have just given it its key.
        return { kind: "txn", ...txnParts([unchanged(entry)], deletes) };
      });
      await this.#commit([], steps);
    };
    for (;;) {
      const entries = await this.#stagedEntries(layout);
      if (entries.length === 0) return;
      await this.#inParts(entries, remove);
    }
  }

  #stagedEntries(layout: Layout): Promise<readonly StoredRow[]> {
    const entries = under(layout.garbageKey(stagedDueMs, ""));
    return new Snapshot(this.#setup.client).rows(entries, { limit: batch.keysMax });
  }

  async #add(item: Head | Member, { key, value }: ImportedLine): Promise<void> {
    if (this.#setup.isCheck) return;
    const bytes = key.length + value.length;
    const isFull =
      this.#pending.length === batch.keysMax || this.#pendingBytes + bytes > batch.bytesMax;
    // A member's condition cannot see an entry that the same transaction writes.
    if (isFull || this.#pending[0]?.kind !== item.kind) await this.#flush();
    this.#pending.push(item);
    this.#pendingBytes += bytes;
  }

  async #flush(): Promise<void> {
    const pending = this.#pending;
    [this.#pending, this.#pendingBytes] = [[], 0];
    const heads = pending.filter((one) => one.kind === "head");
    const members = pending.filter((one) => one.kind === "member");
    const strings = heads.filter(({ type }) => type === "string");
    const collections = heads.filter(({ type }) => type !== "string");
    await this.#inParts(strings, (part) => this.#publish(part));
    await this.#inParts(collections, (part) => this.#stageHeads(part));
    await this.#inParts(members, (part) => this.#stageMembers(part));
  }

  async #stageHeads(heads: readonly Head[]): Promise<void> {
    const database = this.#database!;
    const { layout, salt } = database;
    const steps = heads.map((head): TxnStep => {
      const key = bytesOf(layout.garbageKey(stagedDueMs, this.#newIdOf(head.text.split(":")[0]!)));
      const put = { kind: "put", key, value: bytesOf(JSON.stringify({ ...head, salt })) } as const;
      const isMissing = { key: selectionOf(under(layout.headsOf(head.name))), count: 0 };
      return { kind: "txn", ...txnParts(this.#setup.keepExisting ? [isMissing] : [], [put]) };
    });
    const { results } = await this.#commit([], steps);
    const staged = results.filter((one) => one.kind === "txn" && one.succeeded).length;
    database.staged += staged;
    this.kept += heads.length - staged;
  }

  async #stageMembers(members: readonly Member[]): Promise<void> {
    const { layout } = this.#database!;
    const groups = [...Map.groupBy(members, ({ id }) => id)];
    const steps = groups.map(([oldId, group]): TxnStep => {
      const id = this.#newIdOf(oldId);
      const puts = group.map(
        ({ rest, value }): TxnStep => ({
          kind: "put",
          key: bytesOf(layout.membersOf(id) + rest),
          value,
        }),
      );
      const isStaged = { key: bytesOf(layout.garbageKey(stagedDueMs, id)), exists: true };
      return { kind: "txn", ...txnParts([isStaged], puts) };
    });
    const { results } = await this.#commit([], steps);
    for (const [at, result] of results.entries())
      if (result.kind === "txn" && !result.succeeded) this.kept += groups[at]![1].length;
  }

  /** Gives each head its key, and drops what the key has held. */
  async #publish(heads: readonly Arrival[]): Promise<void> {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      try {
        if (await this.#tryPublish(heads)) return;
      } catch (error) {
        if (!isEngineError(error, "COMPACTED")) throw error;
      }
      if (heads.length > 1) return await this.#inHalves(heads, (part) => this.#publish(part));
    }
    const what = `the Redis key ${shownName(heads[0]!)} has changed during each of ${attemptsMax} attempts to replace it`;
    throw new EngineError("WAIT_TIMEOUT", `${what}; stop its writers`, { outcome: "rejected" });
  }

  /** Resolves to false if one of the keys has changed meanwhile. */
  async #tryPublish(heads: readonly Arrival[]): Promise<boolean> {
    const { client, keepExisting, nowMs } = this.#setup;
    const keyspace = new Keyspace(this.#database!.layout, new Snapshot(client), nowMs());
    await keyspace.load(new Set(heads.map(({ name }) => name)));
    const values = await Promise.all(heads.map((head) => this.#valueOf(head, keyspace)));
    const counts = { written: 0, kept: 0 };
    for (const [at, head] of heads.entries()) {
      const isKept = keepExisting && keyspace.find(head.name) !== undefined;
      if (!isKept) keyspace.put(head.name, { value: values[at]!, expiresAtMs: head.expiresAtMs });
      counts[isKept ? "kept" : "written"] += 1 + recordsOf(head);
    }
    const { conditions, steps } = new CommitPlan(keyspace);
    for (const { entry } of heads) if (entry !== undefined) conditions.push(unchanged(entry));
    if (steps.length > 0 && !(await this.#commit(conditions, steps)).succeeded) return false;
    this.written += counts.written;
    this.kept += counts.kept;
    return true;
  }

  async #valueOf(head: Arrival, keyspace: Keyspace) {
    const { type, text, entry } = head;
    if (type === "string") return text;
    const { layout, snapshot } = keyspace;
    const { id } = layout.parseGarbageKey(entry!.key);
    const [records, [current]] = await Promise.all([
      snapshot.count(under(layout.membersOf(id))),
      snapshot.rows(entry!.key),
    ]);
    if (current === undefined) throw overtaken(layout);
    if (records !== recordsOf(head)) {
      const what = `is the Redis key ${shownName(head)}, which has ${recordsOf(head)} keys under "m/", but the input has ${records}`;
      throw this.#setup.refusal(
        head.number,
        `${what}; remove this line, or ${wholeDatabase(layout)}`,
      );
    }
    const [, size, mark] = text.split(":");
    const collection = keyspace.create(type, { id, size: Number(size), garbage: entry });
    collection.mark = Number(mark);
    return collection;
  }

  #newIdOf(oldId: string): string {
    return createHash("sha256")
      .update(this.#database!.salt + oldId)
      .digest("base64url")
      .slice(0, 22);
  }

  async #commit(conditions: readonly TxnCondition[], steps: readonly TxnStep[]) {
    const { client, bounds } = this.#setup;
    try {
      const result = await client.txn().of(txnParts(conditions, steps)).commit(bounds);
      this.mayHaveWritten ||= result.results.some((one) => one.kind !== "txn" || one.succeeded);
      return result;
    } catch (error) {
      this.mayHaveWritten ||= !isEngineError(error) || error.outcome === "unknown";
      const isRefused = isEngineError(error, "INVALID_REQUEST") && error.outcome === "rejected";
      throw isRefused ? new TooLarge(error.message) : error;
    }
  }

  /** Halves a refused transaction until it fits the store's limits, or one line is to blame. */
  async #inParts<Item extends object>(
    items: readonly Item[],
    write: (part: readonly Item[]) => Promise<void>,
  ): Promise<void> {
    if (items.length === 0) return;
    try {
      await write(items);
    } catch (error) {
      if (!(error instanceof TooLarge)) throw error;
      if (items.length > 1) return await this.#inHalves(items, write);
      const { number = this.nextLine } = items[0] as { readonly number?: number };
      throw this.#setup.refusal(number, `was refused: ${error.message}`);
    }
  }

  async #inHalves<Item extends object>(
    items: readonly Item[],
    write: (part: readonly Item[]) => Promise<void>,
  ): Promise<void> {
    await this.#inParts(items.slice(0, items.length >> 1), write);
    await this.#inParts(items.slice(items.length >> 1), write);
  }
}

/** The store has refused one transaction, which may fit in parts. */
class TooLarge extends Error {}

function recordsOf({ type, text }: Head): number {
  return type === "string" ? 0 : recordsPerMember[type] * Number(text.split(":")[1]);
}

function unchanged({ key, modRevision }: StoredRow): TxnCondition {
  return { key: bytesOf(key), modRevision };
}

function shownName({ name }: Head): string {
  return JSON.stringify(textOf(name.slice(0, 100)));
}

function wholeDatabase({ root }: Layout): string {
  return `export all keys under ${JSON.stringify(textOf(root))}`;
}

function overtaken({ root }: Layout): EngineError {
  const what = `another import or a flush has changed the Redis database ${JSON.stringify(textOf(root))} meanwhile`;
  return new EngineError("INVALID_REQUEST", what);
}
