import type { Binary } from "../binary.ts";
import { fail, failSyntax, type Reply } from "../reply.ts";
import type { Collection } from "../store/collection.ts";
import type { Keyspace } from "../store/keyspace.ts";
import { type Args, type Commands, command, type DataCommand, pairsOf } from "./command.ts";
import {
  ALL_MEMBERS,
  ONE_MEMBER,
  payloadOf,
  payloadsOf,
  removeCommand,
  scanCommand,
  sizeCommand,
} from "./members.ts";
import { countOf, floatOf, floatText, integerOf, rangeOf } from "./numbers.ts";
import {
  ALL_SCORES,
  deleteScored,
  putScored,
  rankKey,
  readRanks,
  readScored,
  type Scored,
  scoreSpanOf,
} from "./score-index.ts";

export const SORTED_SET_COMMANDS: Commands = {
  zadd: command({ min: 3 }, add, {
    members: (args) => args.filter((_, at) => at > 1 && (args.length - at) % 2 === 1),
  }),
  zincrby: command(3, (keyspace, [key, by, name]) => add(keyspace, [key, "INCR", by, name]), {
    members: (args) => [args[2]],
  }),
  zrem: removeCommand("zset", (zset, name, score) => deleteScored(zset, [name, floatOf(score)])),
  zcard: sizeCommand("zset"),
  zscore: command(2, async (keyspace, args) => (await scores(keyspace, args))[0]!, ONE_MEMBER),
  zmscore: command({ min: 2 }, scores, ALL_MEMBERS),
  zcount: command(3, (keyspace, [key, min, max]) => {
    const span = scoreSpanOf(min, max);
    return keyspace.collection(key, "zset").count(span);
  }),
  zrank: rankCommand(false),
  zrevrank: rankCommand(true),
  zrange: rangeCommand(),
  zrevrange: rangeCommand(["REV"]),
  zrangebyscore: rangeCommand(["BYSCORE"]),
  zrevrangebyscore: rangeCommand(["BYSCORE", "REV"]),
  zremrangebyscore: command(3, async (keyspace, [key, min, max]) => {
    const span = scoreSpanOf(min, max);
    const zset = keyspace.collection(key, "zset");
    return deleteAll(zset, await readScored(zset, span)).length;
  }),
  zremrangebyrank: command(3, async (keyspace, [key, start, stop]) => {
    const indexes = [integerOf(start), integerOf(stop)] as const;
    const zset = keyspace.collection(key, "zset");
    return deleteAll(zset, await readRanks(zset, rangeOf(...indexes, zset.size))).length;
  }),
  zpopmin: popCommand(false),
  zpopmax: popCommand(true),
  zscan: scanCommand("zset", (member) => [...member]),
};

function nameAndScore([name, score]: Scored): Reply[] {
  return [name, floatText(score)];
}

function deleteAll(zset: Collection, members: readonly Scored[]): readonly Scored[] {
  for (const member of members) deleteScored(zset, member);
  return members;
}

async function scores(keyspace: Keyspace, [key, ...names]: Args): Promise<Reply[]> {
  const payloads = await payloadsOf(keyspace.collection(key, "zset"), names);
  return payloads.map((score) => score ?? null);
}

function parseAdd(args: readonly Binary[]): { flags: Set<string>; members: Scored[] } {
  const start = args.findIndex((arg) => !/^(?:nx|xx|gt|lt|ch|incr)$/i.test(arg));
  if (start < 0 || (args.length - start) % 2) failSyntax();
  const flags = new Set(args.slice(0, start).map((flag) => flag.toUpperCase()));
  const pairs = pairsOf(args.slice(start));
  if (flags.has("NX") && flags.has("XX"))
    fail("XX and NX options at the same time are not compatible");
  if (["GT", "LT", "NX"].filter((flag) => flags.has(flag)).length > 1)
    fail("GT, LT, and/or NX options at the same time are not compatible");
  if (flags.has("INCR") && pairs.length > 1)
    fail("INCR option supports a single increment-element pair");
  return { flags, members: pairs.map(([score, name]) => [name, floatOf(score)]) };
}

async function add(keyspace: Keyspace, [key, ...rest]: Args): Promise<Reply> {
  const { flags, members } = parseAdd(rest);
  const zset = keyspace.collection(key, "zset");
  let counted = 0;
  let last: Binary | null = null;
  for (const [name, given] of members) {
    const payload = await payloadOf(zset, name);
    const old = payload === undefined ? undefined : floatOf(payload);
    if (flags.has(old === undefined ? "XX" : "NX")) continue;
    const score = flags.has("INCR") ? given + (old ?? 0) : given;
    if (Number.isNaN(score)) fail("resulting score is not a number (NaN)");
    if (old !== undefined && (flags.has("GT") ? score <= old : flags.has("LT") && score >= old))
      continue;
    last = floatText(score);
    if (score === old) continue;
    putScored(zset, [name, score], old);
    if (old === undefined || flags.has("CH")) counted += 1;
  }
  return flags.has("INCR") ? last : counted;
}

function rankCommand(isDescending: boolean): DataCommand {
  const run: DataCommand["run"] = async (keyspace, [key, name]) => {
    const zset = keyspace.collection(key, "zset");
    const score = await payloadOf(zset, name);
    if (score === undefined) return null;
    const rank = await zset.count({ from: ALL_SCORES.from, to: rankKey([name, floatOf(score)]) });
    return isDescending ? zset.size - 1 - rank : rank;
  };
  return command(2, run, ONE_MEMBER);
}

function popCommand(isDescending: boolean): DataCommand {
  return command({ min: 1 }, async (keyspace, args) => {
    if (args.length > 2) failSyntax();
    const count = args.length === 2 ? countOf(args[1]) : 1;
    const zset = keyspace.collection(args[0], "zset");
    const members = await readScored(zset, ALL_SCORES, { count, isDescending });
    return deleteAll(zset, members).flatMap(nameAndScore);
  });
}

/** `implied` holds the options that an older command stands for. Only `ZRANGE` takes them itself. */
function rangeCommand(implied?: readonly string[]): DataCommand {
  return command({ min: 3 }, async (keyspace, [key, first, second, ...options]) => {
    const flags = new Set(implied);
    let [offset, count] = [0, -1];
    for (let at = 0; at < options.length; at++) {
      const option = options[at]!.toUpperCase();
      const isMode = !implied && (option === "REV" || option === "BYSCORE") && !flags.has(option);
      if (option === "LIMIT" && at + 2 < options.length)
        [offset, count] = [integerOf(options[++at]!), integerOf(options[++at]!)];
      else if (option === "WITHSCORES" || isMode) flags.add(option);
      else if (option === "BYLEX") fail("d-engine does not support BYLEX; use client.range");
      else failSyntax();
    }
    const isDescending = flags.has("REV");
    const show = flags.has("WITHSCORES") ? nameAndScore : ([name]: Scored) => [name];
    if (flags.has("BYSCORE")) {
      const span = isDescending ? scoreSpanOf(second, first) : scoreSpanOf(first, second);
      const zset = keyspace.collection(key, "zset");
      const shape = { offset, isDescending, ...(count >= 0 && { count }) };
      return offset < 0 ? [] : (await readScored(zset, span, shape)).flatMap(show);
    }
    if (count !== -1)
      fail("syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX");
    const indexes = [integerOf(first), integerOf(second)] as const;
    const zset = keyspace.collection(key, "zset");
    return (await readRanks(zset, rangeOf(...indexes, zset.size), isDescending)).flatMap(show);
  });
}
