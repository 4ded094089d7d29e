import type { Binary } from "../binary.ts";
import { fail, failArity, failSyntax, type Reply } from "../reply.ts";
import type { Keyspace } from "../store/keyspace.ts";
import { type Args, type Commands, command, type DataCommand, pairsOf } from "./command.ts";
import { addFloats, addIntegers, dateOf, int64Of, isInt64, type TimeUnit } from "./numbers.ts";

const units = ["EX", "PX", "EXAT", "PXAT"];
const blind = { isBlind: () => true };
/** The options of `SET` and `GETEX`. The options of one group exclude each other. */
const setOptions = [["NX", "XX"], ["GET"], [...units, "KEEPTTL"]];
const getexOptions = [[...units, "PERSIST"]];

export const STRING_COMMANDS: Commands = {
  get: command(1, (keyspace, [key]) => keyspace.string(key) ?? null),
  set: command({ min: 2 }, set, {
    isBlind: (args) =>
      args.length === 2 || (args.length === 4 && units.includes(args[2].toUpperCase())),
  }),
  setnx: command(2, (keyspace, [key, value]) => setAllNew(keyspace, [[key, value]])),
  setex: setWithExpiry("setex", "EX"),
  psetex: setWithExpiry("psetex", "PX"),
  getset: command(2, (keyspace, [key, value]) => {
    const old = keyspace.string(key) ?? null;
    keyspace.put(key, { value, expiresAtMs: 0 });
    return old;
  }),
  getdel: command(1, (keyspace, [key]) => {
    const old = keyspace.string(key) ?? null;
    if (old !== null) keyspace.put(key, undefined);
    return old;
  }),
  getex: command({ min: 1 }, getex),
  mget: command({ min: 1 }, mget, { keys: "all" }),
  mset: command({ min: 2 }, mset, { keys: "everyOther", ...blind }),
  msetnx: command(
    { min: 2 },
    (keyspace, args) =>
      args.length % 2 ? failArity("msetnx") : setAllNew(keyspace, pairsOf(args)),
    { keys: "everyOther" },
  ),
  append: command(2, (keyspace, [key, end]) => {
    const value = (keyspace.string(key) ?? "") + end;
    keyspace.update(key, value);
    return value.length;
  }),
  strlen: command(1, (keyspace, [key]) => keyspace.string(key)?.length ?? 0),
  incr: command(1, (keyspace, [key]) => add(keyspace, key, 1n)),
  decr: command(1, (keyspace, [key]) => add(keyspace, key, -1n)),
  incrby: command(2, (keyspace, [key, by]) => add(keyspace, key, int64Of(by))),
  decrby: command(2, (keyspace, [key, text]) => {
    const by = -int64Of(text);
    return isInt64(by) ? add(keyspace, key, by) : fail("decrement would overflow");
  }),
  incrbyfloat: command(2, (keyspace, [key, by]) => {
    const sum = addFloats(keyspace.string(key) ?? "0", by);
    keyspace.update(key, sum);
    return sum;
  }),
};

function set(keyspace: Keyspace, [key, value, ...rest]: Args): Reply {
  const { flags, unit, time } = parseOptions(rest, setOptions);
  const expiresAtMs = unit ? dateOf(time, unit, keyspace.nowMs, "set") : 0;
  const old = flags.has("GET") ? (keyspace.string(key) ?? null) : undefined;
  if (flags.has("NX") ? keyspace.find(key) : flags.has("XX") && !keyspace.find(key))
    return old ?? null;
  if (flags.has("KEEPTTL")) keyspace.update(key, value);
  else keyspace.putUntil(key, value, expiresAtMs);
  return old === undefined ? "OK" : old;
}

function setWithExpiry(name: string, unit: TimeUnit): DataCommand {
  const run: DataCommand["run"] = (keyspace, [key, time, value]) => {
    keyspace.put(key, { value, expiresAtMs: dateOf(time, unit, keyspace.nowMs, name) });
    return "OK";
  };
  return command(3, run, blind);
}

function getex(keyspace: Keyspace, [key, ...rest]: Args): Reply {
  const { flags, unit, time } = parseOptions(rest, getexOptions);
  const value = keyspace.string(key);
  if (value === undefined) return null;
  const expiresAtMs = unit ? dateOf(time, unit, keyspace.nowMs, "getex") : 0;
  if (unit || (flags.has("PERSIST") && keyspace.find(key)!.expiresAtMs !== 0))
    keyspace.putUntil(key, value, expiresAtMs);
  return value;
}

function parseOptions(args: readonly Binary[], groups: readonly (readonly string[])[]) {
  const flags = new Set<string>();
  let unit: TimeUnit | undefined;
  let time = "";
  for (let at = 0; at < args.length; at++) {
    const flag = args[at]!.toUpperCase();
    const group = groups.find((one) => one.includes(flag)) ?? failSyntax();
    if (group.some((other) => other !== flag && flags.has(other))) failSyntax();
    flags.add(flag);
    if (units.includes(flag)) [unit, time] = [flag as TimeUnit, args[++at] ?? failSyntax()];
  }
  return { flags, unit, time };
}

function mget(keyspace: Keyspace, keys: Args): Reply {
  const values = keys.map((key) => keyspace.find(key)?.value);
  return values.map((value) => (typeof value === "string" ? value : null));
}

function mset(keyspace: Keyspace, args: Args): Reply {
  if (args.length % 2) failArity("mset");
  for (const [key, value] of pairsOf(args)) keyspace.put(key, { value, expiresAtMs: 0 });
  return "OK";
}

function setAllNew(keyspace: Keyspace, pairs: readonly [Binary, Binary][]): number {
  if (pairs.some(([key]) => keyspace.find(key))) return 0;
  for (const [key, value] of pairs) keyspace.put(key, { value, expiresAtMs: 0 });
  return 1;
}

function add(keyspace: Keyspace, key: Binary, by: bigint): bigint {
  const sum = addIntegers(int64Of(keyspace.string(key) ?? "0"), by);
  keyspace.update(key, String(sum));
  return sum;
}
