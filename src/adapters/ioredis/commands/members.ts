/* What hashes, sets and sorted sets share: members that have a name and a payload. */
import type { Binary } from "../binary.ts";
import type { Reply } from "../reply.ts";
import type { Collection } from "../store/collection.ts";
import {
  type CollectionType,
  pack,
  shortNameIn,
  storedName,
  under,
  unpack,
} from "../store/layout.ts";
import type { Row } from "../store/snapshot.ts";
import { type Args, command, type DataCommand } from "./command.ts";
import { cursorOf, scanOptionsOf, scanStep } from "./scan.ts";

export type Member = readonly [name: Binary, payload: Binary];

/** The start of the keys of records that are found by name. */
export const BY_NAME = "n";
/** For a command whose arguments after the key are members, and for one with a single member. */
export const ALL_MEMBERS = { members: (args: Args) => args.slice(1) };
export const ONE_MEMBER = { members: (args: Args) => [args[1]] };

export async function payloadOf(collection: Collection, name: Binary): Promise<Binary | undefined> {
  const value = await collection.get(BY_NAME + storedName(name));
  return value === undefined ? undefined : unpack(name, value)[1];
}

export function payloadsOf(collection: Collection, names: readonly Binary[]) {
  return Promise.all(names.map((name) => payloadOf(collection, name)));
}

export function putMember(collection: Collection, [name, payload]: Member, exists: boolean): void {
  collection.put(BY_NAME + storedName(name), pack(name, payload), exists);
  if (!exists) collection.size += 1;
}

/** Deletes a member that exists. */
export function deleteMember(collection: Collection, name: Binary): void {
  collection.delete(BY_NAME + storedName(name));
  collection.size -= 1;
}

export function memberOf({ key, value }: Row): Member {
  return unpack(shortNameIn(key.slice(BY_NAME.length)), value);
}

export async function membersOf(collection: Collection): Promise<Member[]> {
  return (await collection.rows(under(BY_NAME))).map(memberOf);
}

export function sizeCommand(type: CollectionType): DataCommand {
  return command(1, (keyspace, [key]) => keyspace.collection(key, type).size);
}

export function removeCommand(
  type: CollectionType,
  remove: (collection: Collection, name: Binary, payload: Binary) => void = deleteMember,
): DataCommand {
  const run: DataCommand["run"] = async (keyspace, [key, ...names]) => {
    const collection = keyspace.collection(key, type);
    const before = collection.size;
    for (const name of names) {
      const payload = await payloadOf(collection, name);
      if (payload !== undefined) remove(collection, name, payload);
    }
    return before - collection.size;
  };
  return command({ min: 2 }, run, ALL_MEMBERS);
}

export function scanCommand(type: CollectionType, show: (member: Member) => Reply[]): DataCommand {
  return command({ min: 2 }, async (keyspace, [key, text, ...rest]) => {
    const cursor = cursorOf(text);
    const collection = keyspace.collection(key, type);
    if (collection.size === 0) return ["0", []];
    const { count, matches, hasValues } = scanOptionsOf(
      rest,
      type === "hash" ? "NOVALUES" : undefined,
    );
    const [next, rows] = await scanStep(
      (span, limit) => collection.rows(span, { limit }),
      BY_NAME,
      cursor,
      count,
    );
    const members = rows.map(memberOf).filter(([name]) => matches(name));
    return [next, members.flatMap(hasValues ? show : ([name]) => [name])];
  });
}
