import type { Binary } from "./binary.ts";

/** What a command returns, before it is decoded for the caller. Only `EXEC` returns nested errors. */
export type Reply = Binary | number | bigint | null | Error | readonly Reply[];

/** A command was refused, and has had no effect. The message is the one that Valkey sends. */
export class ReplyError extends Error {
  override readonly name = "ReplyError";
}

/** @throws ReplyError with the generic code `ERR` */
export function fail(message: string): never {
  throw new ReplyError(`ERR ${message}`);
}

export function failSyntax(): never {
  fail("syntax error");
}

export function failArity(name: string): never {
  fail(`wrong number of arguments for '${name}' command`);
}
