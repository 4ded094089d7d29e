import { randomInt } from "node:crypto";
import type { Binary } from "../binary.ts";
import { fail, failSyntax, type Reply } from "../reply.ts";
import type { Collection } from "../store/collection.ts";
import type { Keyspace } from "../store/keyspace.ts";
import { HASH_DIGITS, hex, under } from "../store/layout.ts";
import { type Args, type Commands, command, type DataCommand } from "./command.ts";
import {
  ALL_MEMBERS,
  BY_NAME,
  deleteMember,
  memberOf,
  membersOf,
  ONE_MEMBER,
  payloadOf,
  payloadsOf,
  putMember,
  removeCommand,
  scanCommand,
  sizeCommand,
} from "./members.ts";
import { countOf, integerOf } from "./numbers.ts";

/** A random member is drawn from this many neighbors, which evens out the gaps between their hashes. */
const sampleMin = 10;
/** The most members that `SRANDMEMBER` returns with repeats. */
const repeatsMax = 1_000_000;

export const SET_COMMANDS: Commands = {
  sadd: command({ min: 2 }, add, ALL_MEMBERS),
  srem: removeCommand("set"),
  scard: sizeCommand("set"),
  smembers: command(1, (keyspace, [key]) => namesOf(keyspace.collection(key, "set"))),
  sismember: command(2, async (keyspace, args) => (await contains(keyspace, args))[0]!, ONE_MEMBER),
  smismember: command({ min: 2 }, contains, ALL_MEMBERS),
  spop: command({ min: 1 }, pop),
  srandmember: command({ min: 1 }, draw),
  smove: command(3, move, { keys: "firstTwo" }),
  sunion: combination(async (sets) => [...new Set((await Promise.all(sets.map(namesOf))).flat())]),
  sinter: combination((sets) =>
    filtered(
      sets.sort((a, b) => a.size - b.size),
      true,
    ),
  ),
  sdiff: combination((sets) => filtered(sets, false)),
  sscan: scanCommand("set", ([name]) => [name]),
};

async function namesOf(set: Collection): Promise<Binary[]> {
  return (await membersOf(set)).map(([name]) => name);
}

async function insert(set: Collection, name: Binary): Promise<void> {
  if ((await payloadOf(set, name)) === undefined) putMember(set, [name, ""], false);
}

async function add(keyspace: Keyspace, [key, ...names]: Args): Promise<Reply> {
  const set = keyspace.collection(key, "set");
  const before = set.size;
  for (const name of names) await insert(set, name);
  return set.size - before;
}

async function contains(keyspace: Keyspace, [key, ...names]: Args): Promise<number[]> {
  const payloads = await payloadsOf(keyspace.collection(key, "set"), names);
  return payloads.map((payload) => Number(payload !== undefined));
}

async function move(keyspace: Keyspace, [from, to, name]: Args): Promise<Reply> {
  if (!keyspace.find(from)) return 0;
  const [source, target] = [keyspace.collection(from, "set"), keyspace.collection(to, "set")];
  if ((await payloadOf(source, name)) === undefined) return 0;
  if (source === target) return 1;
  deleteMember(source, name);
  await insert(target, name);
  return 1;
}

/** Returns up to `count` different members, which follow a random hash. */
async function sample(set: Collection, count: number): Promise<Binary[]> {
  const limit = Math.min(set.size, Math.max(count, sampleMin));
  const { from, to } = under(BY_NAME);
  const start = BY_NAME + hex(randomInt(16 ** HASH_DIGITS), HASH_DIGITS);
  const after = await set.rows({ from: start, to }, { limit });
  const before = await set.rows({ from, to: start }, { limit: limit - after.length });
  const drawn = after.concat(before).map((row) => ({ row, rank: randomInt(2 ** 47) }));
  drawn.sort((a, b) => a.rank - b.rank);
  return drawn.slice(0, count).map(({ row }) => memberOf(row)[0]);
}

async function pop(keyspace: Keyspace, args: Args): Promise<Reply> {
  if (args.length > 2) failSyntax();
  const count = args.length === 2 ? countOf(args[1]) : undefined;
  const set = keyspace.collection(args[0], "set");
  const names = await sample(set, count ?? 1);
  for (const name of names) deleteMember(set, name);
  return count === undefined ? (names[0] ?? null) : names;
}

async function draw(keyspace: Keyspace, args: Args): Promise<Reply> {
  if (args.length > 2) failSyntax();
  const count = args.length === 2 ? integerOf(args[1]) : undefined;
  if (count !== undefined && count < -repeatsMax) fail("value is out of range");
  const set = keyspace.collection(args[0], "set");
  if (count === undefined) return (await sample(set, 1))[0] ?? null;
  if (count >= 0 || set.size === 0) return await sample(set, Math.max(0, count));
  const names = await sample(set, Math.max(-count, sampleMin));
  return Array.from({ length: -count }, () => names[randomInt(names.length)]!);
}

function combination(combine: (sets: Collection[]) => Promise<Binary[]>): DataCommand {
  const run: DataCommand["run"] = (keyspace, keys) =>
    combine(keys.map((key) => keyspace.collection(key, "set")));
  return command({ min: 1 }, run, { keys: "all" });
}

/** Returns the members of the first set that are in all of the others, or in none of them. */
async function filtered([first, ...others]: Collection[], isInOthers: boolean): Promise<Binary[]> {
  let names = await namesOf(first!);
  for (const other of others) {
    const payloads = await payloadsOf(other, names);
    names = names.filter((_, at) => (payloads[at] !== undefined) === isInOthers);
  }
  return names;
}
