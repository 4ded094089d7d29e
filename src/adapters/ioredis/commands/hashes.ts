/* The payload of a field is a serial number and the value. The number keeps the order of insertion. */
import type { Binary } from "../binary.ts";
import { fail, failArity, type Reply } from "../reply.ts";
import type { Collection } from "../store/collection.ts";
import type { Keyspace } from "../store/keyspace.ts";
import { type Args, type Commands, command, type DataCommand, pairsOf } from "./command.ts";
import {
  ALL_MEMBERS,
  type Member,
  membersOf,
  ONE_MEMBER,
  payloadOf,
  payloadsOf,
  putMember,
  removeCommand,
  scanCommand,
  sizeCommand,
} from "./members.ts";
import { addFloats, addIntegers, floatOf, int64Of } from "./numbers.ts";

export const HASH_COMMANDS: Commands = {
  hset: setCommand("hset", (added) => added),
  hmset: setCommand("hmset", () => "OK"),
  hsetnx: command(3, setNew, ONE_MEMBER),
  hget: readCommand((value) => value ?? null),
  hexists: readCommand((value) => Number(value !== undefined)),
  hstrlen: readCommand((value) => value?.length ?? 0),
  hmget: command({ min: 2 }, getMany, ALL_MEMBERS),
  hgetall: listCommand(fieldAndValue),
  hkeys: listCommand(([field]) => [field]),
  hvals: listCommand(([, payload]) => [valueIn(payload)]),
  hdel: removeCommand("hash"),
  hlen: sizeCommand("hash"),
  hincrby: command(3, addInteger, ONE_MEMBER),
  hincrbyfloat: command(3, addFloat, ONE_MEMBER),
  hscan: scanCommand("hash", fieldAndValue),
};

function valueIn(payload: Binary): Binary {
  return payload.slice(payload.indexOf(":") + 1);
}

function serialIn(payload: Binary): number {
  return Number.parseInt(payload, 10);
}

function fieldAndValue([field, payload]: Member): Reply[] {
  return [field, valueIn(payload)];
}

async function readField(hash: Collection, field: Binary): Promise<Binary | undefined> {
  const payload = await payloadOf(hash, field);
  return payload && valueIn(payload);
}

async function setField(hash: Collection, field: Binary, value: Binary): Promise<void> {
  const old = await payloadOf(hash, field);
  const serial = old === undefined ? hash.mark++ : serialIn(old);
  putMember(hash, [field, `${serial}:${value}`], old !== undefined);
}

function setCommand(name: string, reply: (added: number) => Reply): DataCommand {
  const run: DataCommand["run"] = async (keyspace, [key, ...rest]) => {
    if (rest.length % 2) failArity(name);
    const hash = keyspace.collection(key, "hash");
    const before = hash.size;
    for (const [field, value] of pairsOf(rest)) await setField(hash, field, value);
    return reply(hash.size - before);
  };
  return command({ min: 3 }, run, { members: (args) => args.filter((_, at) => at % 2 === 1) });
}

function readCommand(reply: (value: Binary | undefined) => Reply): DataCommand {
  const run: DataCommand["run"] = async (keyspace, [key, field]) =>
    reply(await readField(keyspace.collection(key, "hash"), field));
  return command(2, run, ONE_MEMBER);
}

function listCommand(show: (member: Member) => Reply[]): DataCommand {
  return command(1, async (keyspace, [key]) => {
    const members = await membersOf(keyspace.collection(key, "hash"));
    return members.sort((a, b) => serialIn(a[1]) - serialIn(b[1])).flatMap(show);
  });
}

async function getMany(keyspace: Keyspace, [key, ...fields]: Args): Promise<Reply> {
  const payloads = await payloadsOf(keyspace.collection(key, "hash"), fields);
  return payloads.map((payload) => (payload === undefined ? null : valueIn(payload)));
}

async function setNew(keyspace: Keyspace, [key, field, value]: Args): Promise<Reply> {
  const hash = keyspace.collection(key, "hash");
  if ((await readField(hash, field)) !== undefined) return 0;
  await setField(hash, field, value);
  return 1;
}

async function addInteger(keyspace: Keyspace, [key, field, text]: Args): Promise<Reply> {
  const by = int64Of(text);
  const hash = keyspace.collection(key, "hash");
  const old = int64Of((await readField(hash, field)) ?? "0", "hash value is not an integer");
  const sum = addIntegers(old, by);
  await setField(hash, field, String(sum));
  return sum;
}

async function addFloat(keyspace: Keyspace, [key, field, by]: Args): Promise<Reply> {
  if (!Number.isFinite(floatOf(by))) fail("value is NaN or Infinity");
  const hash = keyspace.collection(key, "hash");
  const sum = addFloats((await readField(hash, field)) ?? "0", by, "hash value is not a float");
  await setField(hash, field, sum);
  return sum;
}
