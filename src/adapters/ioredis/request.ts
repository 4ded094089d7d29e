/* Converts arguments and replies as ioredis does, and gives a class its command methods. */
import { type Binary, binaryOf, bufferOf, textOf } from "./binary.ts";
import { COMMANDS } from "./commands/command-table.ts";
import { CONNECTION_COMMANDS } from "./connection.ts";
import { REFUSED } from "./refusals.ts";
import { type Reply, ReplyError } from "./reply.ts";

export type Callback = (error: unknown, result?: unknown) => void;

/** One call of a command method. */
export interface Request {
  /** As in ioredis, objects are converted only for a name in lower case. */
  readonly name: string;
  readonly args: readonly Binary[];
  readonly wantsBuffers: boolean;
  readonly callback: Callback | undefined;
}

/** The method that all command methods call. */
export const SUBMIT = Symbol("submit");

export interface Commander {
  [SUBMIT](request: Request): unknown;
}

/** These commands take an object or a `Map` of pairs at this position. */
const pairsAt = new Map(Object.entries({ mset: 0, msetnx: 0, hset: 1, hmset: 1 }));

export function requestOf(name: string, given: readonly unknown[], wantsBuffers = false): Request {
  const last = given.at(-1);
  const callback = typeof last === "function" ? (last as Callback) : undefined;
  let args = callback ? given.slice(0, -1) : given;
  if (args.some(Array.isArray)) args = args.flat();
  const pairs = pairsAt.get(name) === args.length - 1 ? args.at(-1) : undefined;
  if (typeof pairs === "object" && pairs !== null && !(pairs instanceof Buffer)) {
    const entries = pairs instanceof Map ? [...pairs] : Object.entries(pairs);
    args = [...args.slice(0, -1), ...entries.flat()];
  }
  return { name, args: args.map(argumentOf), wantsBuffers, callback };
}

export function argumentOf(value: unknown): Binary {
  return binaryOf(value instanceof Buffer ? value : String(value ?? ""));
}

/** Returns what the caller of `request` gets for an error. */
export function errorOf({ name, args }: Request, error: unknown): unknown {
  if (!(error instanceof ReplyError)) return error;
  return Object.assign(error, { command: { name, args: args.map(textOf) } });
}

function decode(reply: Reply, wantsBuffers: boolean, stringNumbers: boolean): unknown {
  if (typeof reply === "string") return wantsBuffers ? bufferOf(reply) : textOf(reply);
  if (typeof reply !== "object") return stringNumbers ? String(reply) : Number(reply);
  return Array.isArray(reply)
    ? reply.map((one) => decode(one, wantsBuffers, stringNumbers))
    : reply;
}

/** Returns what the caller of `request` gets for a reply. */
export function resultOf(request: Request, reply: Reply, stringNumbers: boolean): unknown {
  const result = decode(reply, request.wantsBuffers, stringNumbers);
  if (request.name !== "hgetall" || !Array.isArray(result)) return result;
  return Object.fromEntries(result.flatMap((item, at) => (at % 2 ? [] : [[item, result[at + 1]]])));
}

/** Adds `name` and its variant for buffers to `target`, unless it has its own. */
export function addCommand(target: Commander, name: string): void {
  for (const wantsBuffers of [false, true]) {
    const method = wantsBuffers ? `${name}Buffer` : name;
    if (Object.hasOwn(target, method)) continue;
    const value = function (this: Commander, ...args: unknown[]): unknown {
      const command = name === "call" ? String(args.shift()) : name;
      return this[SUBMIT](requestOf(command, args, wantsBuffers));
    };
    Object.defineProperty(target, method, { value, writable: true, configurable: true });
  }
}

export function commandNames(): string[] {
  return [...COMMANDS.keys(), ...CONNECTION_COMMANDS.keys(), ...REFUSED.keys()];
}

export function addAllCommands(prototype: Commander): void {
  for (const name of ["call", ...commandNames()]) addCommand(prototype, name);
}
