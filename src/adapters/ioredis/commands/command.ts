import type { Binary } from "../binary.ts";
import type { Reply } from "../reply.ts";
import type { Databases } from "../store/databases.ts";
import type { Keyspace } from "../store/keyspace.ts";

/** A command's arguments. Its arity guarantees those that it reads by position. */
export type Args = readonly [Binary, Binary, Binary, Binary, ...Binary[]];

/** As in Redis, but without the name: the number of arguments, or the least number as `{ min }`. */
export type Arity = number | { readonly min: number };

/** Which arguments are keys. */
export type KeyPositions = "none" | "first" | "firstTwo" | "all" | "everyOther";

/** A command that shares a transaction with others. It must throw before it changes anything. */
export interface DataCommand {
  readonly kind: "data";
  readonly arity: Arity;
  readonly keys: KeyPositions;
  readonly run: (keyspace: Keyspace, args: Args) => Reply | Promise<Reply>;
  /** Whether it sets its keys without reading them. */
  readonly isBlind?: (args: Args) => boolean;
  /** The members of its first key that it will look up. A batch reads all of them at once. */
  readonly members?: (args: Args) => readonly Binary[];
}

/** A command on a whole database. It runs alone, and cannot be a part of `MULTI`. */
export interface DatabaseCommand {
  readonly kind: "database";
  readonly arity: Arity;
  readonly run: (databases: Databases, db: number, args: Args) => Promise<Reply>;
}

export type Commands = Readonly<Record<string, DataCommand | DatabaseCommand>>;

/** Declares a data command. By default, its first argument is its only key. */
export function command(
  arity: Arity,
  run: DataCommand["run"],
  rest: Partial<Pick<DataCommand, "keys" | "isBlind" | "members">> = {},
): DataCommand {
  return { kind: "data", arity, keys: "first", run, ...rest };
}

const keyCounts = { none: 0, first: 1, firstTwo: 2, all: Number.POSITIVE_INFINITY };

export function isKeyAt(positions: KeyPositions, at: number): boolean {
  return positions === "everyOther" ? at % 2 === 0 : at < keyCounts[positions];
}

export function pairsOf(args: readonly Binary[]): [Binary, Binary][] {
  return Array.from({ length: args.length >> 1 }, (_, at) => [args[2 * at]!, args[2 * at + 1]!]);
}
