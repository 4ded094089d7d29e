import type { LogId, LogIndex, Term } from "../../../base/ids.ts";

/**
 * File names in the `pages` directory. Both kinds take their numbers from one counter:
 *
 * - `NUMBER.pages`: pages and large values (`kv/pages/page-flush.ts`). It may end with a copy of
 *   a root (`root-copy.ts`), and never changes once a root lists it.
 * - `NUMBER-TERM-INDEX.root`: a checkpoint up to that entry (`root-file.ts`).
 * - `….tmp`: a root that was being written when its process exited.
 *
 * A page file and its name are durable before a root lists it. The root with the highest number is
 * the checkpoint. Every other file is a leftover, and is deleted once that root is durable.
 */
export type PageFileName =
  | { readonly kind: "pages"; readonly number: number }
  | ({ readonly kind: "root" } & RootName)
  | { readonly kind: "temporary" }
  | { readonly kind: "foreign" };

export interface RootName {
  readonly number: number;
  readonly lastIncluded: LogId;
}

export function pagesName(number: number): string {
  return `${digits(number)}.pages`;
}

export function rootName({ number, lastIncluded: { term, index } }: RootName): string {
  return `${digits(number)}-${term}-${index}.root`;
}

export function parsePageFileName(name: string): PageFileName {
  const pages = /^(\d{10})\.pages$/.exec(name);
  if (pages !== null) return { kind: "pages", number: Number(pages[1]) };
  const root = /^(\d{10})-([1-9]\d{0,15})-([1-9]\d{0,15})\.root(\.tmp)?$/.exec(name);
  if (root === null) return { kind: "foreign" };
  if (root[4] !== undefined) return { kind: "temporary" };
  const lastIncluded = { term: Number(root[2]) as Term, index: Number(root[3]) as LogIndex };
  return { kind: "root", number: Number(root[1]), lastIncluded };
}

/** Ten digits hold the 32 bits that a page's address has for its file. */
function digits(number: number): string {
  return String(number).padStart(10, "0");
}
