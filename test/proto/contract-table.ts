import { readFileSync } from "node:fs";

/**
 * A pinned, hand-written table of one proto file. Each line is one of:
 *
 *     package NAME
 *     message NAME      followed by its fields:   NUMBER NAME TYPE [optional | repeated | oneof O]
 *     enum NAME         followed by its values:   NUMBER NAME
 *     service NAME      followed by its methods:  rpc NAME [stream] REQUEST -> [stream] RESPONSE
 *
 * Types in the same package are unqualified. A leading `+` marks our additions to the upstream
 * protocol. Fields of a message that is entirely ours need no mark and may have any number.
 */
export interface ContractTable {
  /** One line per fact, prefixed with its owner, sorted, and without the `+` marks. */
  readonly facts: readonly string[];
  readonly ours: readonly TableField[];
  readonly theirs: readonly TableField[];
}

export interface TableField {
  readonly message: string;
  readonly number: number;
}

export function readContractTable(name: string): ContractTable {
  const text = readFileSync(new URL(`./contract/${name}.txt`, import.meta.url), "utf8");
  const facts: string[] = [];
  const ours: TableField[] = [];
  const theirs: TableField[] = [];
  let owner = "";
  let isOwnerOurs = false;
  for (const line of text.split("\n")) {
    if (line === "") continue;
    const isOurs = line.startsWith("+ ");
    const fact = isOurs ? line.slice(2) : line;
    if (/^(package|message|enum|service) /.test(fact)) {
      owner = fact;
      isOwnerOurs = isOurs;
      facts.push(fact);
      continue;
    }
    facts.push(`${owner}: ${fact}`);
    const number = Number.parseInt(fact, 10);
    if (owner.startsWith("message ") && !isOwnerOurs)
      (isOurs ? ours : theirs).push({ message: owner, number });
  }
  return { facts: facts.sort(), ours, theirs };
}
