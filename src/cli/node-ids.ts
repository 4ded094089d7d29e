import { InvalidArgumentError } from "commander";

/** Parses a node ID argument. */
export function readId(text: string): number {
  const id = Number(text);
  if (/^\d{1,10}$/.test(text) && id >= 1 && id <= 0xffff_ffff) return id;
  throw new InvalidArgumentError("A node id must be an integer from 1 to 4294967295.");
}

/** Parses a node ID, or `auto` to derive it from the host name. */
export function readOwnId(text: string): number | "auto" {
  return text === "auto" ? text : readId(text);
}

/** Parses one node ID of a variadic argument and appends it to the earlier ones. */
export function readIds(text: string, before: readonly number[] | undefined): readonly number[] {
  return [...(before ?? []), readId(text)];
}
