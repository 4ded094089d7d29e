import type { Command, Option } from "commander";
import { capture } from "../../../../test/host/captured-io.ts";
import { MUST_BE_GIVEN, NOT_WITH, type SurfaceList } from "./frozen-list.ts";
import type { Product } from "./product.ts";

/** How many arguments to list for a variadic command. */
const variadicArgumentsMax = 4;

/** Lists every command with its arguments and options, including hidden ones. */
export function readCommands(product: Product): SurfaceList {
  const program = product.buildProgram(capture().io, async () => undefined);
  const found: Record<string, string | readonly string[]> = {};
  for (const { path, command } of commandsBelow(program, [])) {
    const name = ["d-engine", ...path].join(" ");
    found[name] = "command";
    for (const alias of command.aliases()) {
      found[["d-engine", ...path.slice(0, -1), alias].join(" ")] = `the same as ${name}`;
    }
    if (command.commands.length === 0 || command.registeredArguments.length > 0) {
      found[`${name}, arguments`] = countsTaken(command);
    }
    Object.assign(found, optionsOf(name, command));
  }
  for (const [meaning, code] of Object.entries(product.EXIT)) found[`exit code ${code}`] = meaning;
  return found;
}

function commandsBelow(
  command: Command,
  path: readonly string[],
): { readonly path: readonly string[]; readonly command: Command }[] {
  const below = command.commands.flatMap((one) => commandsBelow(one, [...path, one.name()]));
  return [{ path, command }, ...below];
}

/** Returns the argument counts that a command accepts. */
function countsTaken({ registeredArguments: all }: Command): string[] {
  const needed = all.filter(({ required }) => required).length;
  const most = all.some(({ variadic }) => variadic) ? variadicArgumentsMax : all.length;
  return Array.from({ length: most - needed + 1 }, (_, more) => String(needed + more));
}

function optionsOf(name: string, command: Command): Record<string, readonly string[]> {
  return Object.fromEntries(
    command.options.map((option) => {
      const excluded = command.options.filter((other) => exclude(option, other));
      const demands = excluded.map((other) => `${NOT_WITH}${flagOf(other)}`);
      if (option.mandatory) demands.push(MUST_BE_GIVEN);
      return [`${name} ${flagOf(option)}`, [...factsOf(option), ...demands]];
    }),
  );
}

/** Describes an option tersely, as there are a thousand: `-t` is a short flag, `= 5` a default. */
function factsOf(option: Option): string[] {
  const { required, optional, variadic, short, long, defaultValue, envVar } = option;
  const takes = required ? "a value" : optional ? "a value or none" : "no value";
  return [
    variadic ? "values" : takes,
    ...(short && long ? [short] : []),
    ...(envVar === undefined ? [] : [`$${envVar}`]),
    ...(defaultValue === undefined ? [] : [`= ${defaultValue}`]),
    ...(option.argChoices ?? []),
  ];
}

function exclude(one: Option, other: Option): boolean {
  return (
    conflictsOf(one).includes(other.attributeName()) ||
    conflictsOf(other).includes(one.attributeName())
  );
}

/** Commander has no public accessor for this field. */
function conflictsOf(option: Option): readonly string[] {
  return (option as unknown as { readonly conflictsWith: readonly string[] }).conflictsWith;
}

function flagOf({ long, short }: Option): string {
  return long ?? short ?? "";
}
