import { type Binary, textOf } from "../binary.ts";
import { fail } from "../reply.ts";
import type { Keyspace } from "../store/keyspace.ts";
import { type Args, type Commands, command, type DataCommand } from "./command.ts";
import { dateOf, type TimeUnit } from "./numbers.ts";

const del = command({ min: 1 }, deleteKeys, { keys: "all" });
const exists = command(
  { min: 1 },
  (keyspace, keys) => keys.filter((key) => keyspace.find(key)).length,
  {
    keys: "all",
  },
);

/** The commands that work on a key of any type. */
export const KEY_COMMANDS: Commands = {
  del,
  unlink: del,
  exists,
  touch: exists,
  type: command(1, (keyspace, [key]) => {
    const value = keyspace.find(key)?.value;
    if (value === undefined) return "none";
    return typeof value === "string" ? "string" : value.type;
  }),
  expire: expire("expire", "EX"),
  pexpire: expire("pexpire", "PX"),
  expireat: expire("expireat", "EXAT"),
  pexpireat: expire("pexpireat", "PXAT"),
  ttl: readExpiry("EX"),
  pttl: readExpiry("PX"),
  expiretime: readExpiry("EXAT"),
  pexpiretime: readExpiry("PXAT"),
  persist: command(1, (keyspace, [key]) => {
    const entry = keyspace.find(key);
    if (!entry?.expiresAtMs) return 0;
    keyspace.put(key, { value: entry.value, expiresAtMs: 0 });
    return 1;
  }),
  rename: command(2, rename, { keys: "firstTwo" }),
  renamenx: command(2, renameToNew, { keys: "firstTwo" }),
};

export function deleteKeys(keyspace: Keyspace, keys: readonly Binary[]): number {
  const found = [...new Set(keys)].filter((key) => keyspace.find(key));
  for (const key of found) keyspace.put(key, undefined);
  return found.length;
}

function expire(name: string, unit: TimeUnit): DataCommand {
  return command({ min: 2 }, (keyspace, [key, time, ...options]) => {
    const unknown = options.find((option) => !/^(?:nx|xx|gt|lt)$/i.test(option));
    if (unknown !== undefined) fail(`Unsupported option ${textOf(unknown)}`);
    const flags = new Set(options.map((option) => option.toUpperCase()));
    if (flags.has("NX") && flags.size > 1)
      fail("NX and XX, GT or LT options at the same time are not compatible");
    if (flags.has("GT") && flags.has("LT"))
      fail("GT and LT options at the same time are not compatible");
    const expiresAtMs = dateOf(time, unit, keyspace.nowMs, name);
    const entry = keyspace.find(key);
    if (entry === undefined || flags.has(entry.expiresAtMs === 0 ? "XX" : "NX")) return 0;
    const oldMs = entry.expiresAtMs || Number.POSITIVE_INFINITY;
    if (flags.has("GT") ? expiresAtMs <= oldMs : flags.has("LT") && expiresAtMs >= oldMs) return 0;
    keyspace.putUntil(key, entry.value, expiresAtMs);
    return 1;
  });
}

function readExpiry(unit: TimeUnit): DataCommand {
  return command(1, (keyspace, [key]) => {
    const entry = keyspace.find(key);
    if (entry === undefined) return -2;
    if (entry.expiresAtMs === 0) return -1;
    const timeMs = Math.max(0, entry.expiresAtMs - (unit.endsWith("AT") ? 0 : keyspace.nowMs));
    return unit[0] === "E" ? Math.round(timeMs / 1000) : timeMs;
  });
}

function rename(keyspace: Keyspace, [from, to]: Args): Binary {
  const entry = keyspace.find(from) ?? fail("no such key");
  if (from === to) return "OK";
  keyspace.put(from, undefined);
  keyspace.put(to, entry);
  return "OK";
}

function renameToNew(keyspace: Keyspace, args: Args): number {
  if (keyspace.find(args[0]) && keyspace.find(args[1])) return 0;
  rename(keyspace, args);
  return 1;
}
