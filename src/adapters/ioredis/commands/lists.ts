/* The items of a list have consecutive positions, from its `mark` on. Positions may be negative. */
import type { Binary } from "../binary.ts";
import { fail, failArity, failSyntax, type Reply } from "../reply.ts";
import type { Collection } from "../store/collection.ts";
import type { Keyspace } from "../store/keyspace.ts";
import { hex } from "../store/layout.ts";
import { type Args, type Commands, command, type DataCommand } from "./command.ts";
import { sizeCommand } from "./members.ts";
import { countOf, integerOf, rangeOf } from "./numbers.ts";

type Side = "LEFT" | "RIGHT";

const positionZero = 2 ** 51;

export const LIST_COMMANDS: Commands = {
  lpush: pushCommand("LEFT", true),
  rpush: pushCommand("RIGHT", true),
  lpushx: pushCommand("LEFT", false),
  rpushx: pushCommand("RIGHT", false),
  lpop: popCommand("lpop", "LEFT"),
  rpop: popCommand("rpop", "RIGHT"),
  llen: sizeCommand("list"),
  lrange: command(3, (keyspace, args) => itemsOf(...select(keyspace, args))),
  lindex: command(2, async (keyspace, [key, index]) => {
    const list = keyspace.collection(key, "list");
    const item = list.size === 0 ? undefined : keyOfIndex(list, index);
    return item === undefined ? null : (await list.get(item))!;
  }),
  lset: command(3, (keyspace, [key, index, item]) => {
    const list = keyspace.collection(key, "list");
    if (list.size === 0) fail("no such key");
    list.put(keyOfIndex(list, index) ?? fail("index out of range"), item, true);
    return "OK";
  }),
  ltrim: command(3, trim),
  lrem: command(3, remove),
  lmove: command(4, (keyspace, args) => move(keyspace, args, sideOf(args[2]), sideOf(args[3])), {
    keys: "firstTwo",
  }),
  rpoplpush: command(2, (keyspace, args) => move(keyspace, args, "RIGHT", "LEFT"), {
    keys: "firstTwo",
  }),
};

function keyAt(list: Collection, index: number): Binary {
  return hex(positionZero + list.mark + index, 13);
}

function keyOfIndex(list: Collection, text: Binary): Binary | undefined {
  const given = integerOf(text);
  const index = given < 0 ? list.size + given : given;
  return index >= 0 && index < list.size ? keyAt(list, index) : undefined;
}

function sideOf(text: Binary): Side {
  const side = text.toUpperCase();
  return side === "LEFT" || side === "RIGHT" ? side : failSyntax();
}

function select(keyspace: Keyspace, [key, start, stop]: Args): [Collection, number, number] {
  const indexes = [integerOf(start), integerOf(stop)] as const;
  const list = keyspace.collection(key, "list");
  return [list, ...rangeOf(...indexes, list.size)];
}

async function itemsOf(list: Collection, from: number, to: number): Promise<Binary[]> {
  if (to - from === 1) return [(await list.get(keyAt(list, from)))!];
  const rows = await list.rows({ from: keyAt(list, from), to: keyAt(list, to) });
  return rows.map(({ value }) => value);
}

/** Reads up to `count` items at one end, the outermost first. */
async function peek(list: Collection, side: Side, count: number): Promise<Binary[]> {
  if (side === "LEFT") return await itemsOf(list, 0, Math.min(count, list.size));
  return (await itemsOf(list, Math.max(0, list.size - count), list.size)).reverse();
}

function push(list: Collection, side: Side, item: Binary): void {
  if (side === "LEFT") list.mark -= 1;
  list.put(keyAt(list, side === "LEFT" ? 0 : list.size), item, false);
  list.size += 1;
}

function drop(list: Collection, side: Side, count: number): void {
  for (let dropped = 0; dropped < count; dropped++) {
    list.size -= 1;
    list.delete(keyAt(list, side === "LEFT" ? 0 : list.size));
    if (side === "LEFT") list.mark += 1;
  }
}

function pushCommand(side: Side, creates: boolean): DataCommand {
  return command({ min: 2 }, (keyspace, [key, ...items]) => {
    const list = keyspace.collection(key, "list");
    if (creates || list.size > 0) for (const item of items) push(list, side, item);
    return list.size;
  });
}

function popCommand(name: string, side: Side): DataCommand {
  return command({ min: 1 }, async (keyspace, args) => {
    if (args.length > 2) failArity(name);
    const count = args.length === 2 ? countOf(args[1]) : undefined;
    const list = keyspace.collection(args[0], "list");
    if (list.size === 0) return null;
    const items = await peek(list, side, count ?? 1);
    drop(list, side, items.length);
    return count === undefined ? items[0]! : items;
  });
}

async function move(keyspace: Keyspace, [from, to]: Args, out: Side, into: Side): Promise<Reply> {
  const source = keyspace.collection(from, "list");
  if (source.size === 0) return null;
  const target = keyspace.collection(to, "list");
  const [item = ""] = await peek(source, out, 1);
  drop(source, out, 1);
  push(target, into, item);
  return item;
}

async function trim(keyspace: Keyspace, args: Args): Promise<Reply> {
  const [list, from, to] = select(keyspace, args);
  if (2 * (to - from) >= list.size) {
    drop(list, "RIGHT", list.size - to);
    drop(list, "LEFT", from);
    return "OK";
  }
  // Less is kept than dropped, so a new list is cheaper.
  const kept = keyspace.create("list");
  for (const item of await itemsOf(list, from, to)) push(kept, "RIGHT", item);
  keyspace.update(args[0], kept);
  return "OK";
}

/** Removes matching items, and closes the gaps by moving the items between them and the nearer end. */
async function remove(keyspace: Keyspace, [key, text, unwanted]: Args): Promise<Reply> {
  const count = integerOf(text);
  const list = keyspace.collection(key, "list");
  const wanted = Math.abs(count) || Number.POSITIVE_INFINITY;
  const [start, end]: [Side, Side] = count < 0 ? ["RIGHT", "LEFT"] : ["LEFT", "RIGHT"];
  let found: number[] = [];
  for (let depth = 0; found.length < wanted && depth < list.size;) {
    depth = Math.max(8 * depth, wanted, 8);
    const items = await peek(list, start, depth);
    found = items.flatMap((item, at) => (item === unwanted ? [at] : [])).slice(0, wanted);
  }
  if (found.length === 0) return 0;
  const side = found.at(-1)! < list.size - found[0]! ? start : end;
  const depths = side === start ? found : found.map((at) => list.size - 1 - at).reverse();
  const moved = await peek(list, side, depths.at(-1)! + 1);
  const removed = new Set(depths);
  drop(list, side, moved.length);
  for (const item of moved.filter((_, at) => !removed.has(at)).reverse()) push(list, side, item);
  return found.length;
}
