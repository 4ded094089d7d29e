import type { Command } from "commander";
import {
  keysOfTarget,
  NAMED_FOLDERS,
  type PermissionTarget,
} from "../../client/api/admin/permission-target.ts";

/** Spells a kind of `PermissionTarget` as the command line does. */
export function flagOf(kind: string): string {
  return kind.replace(/[A-Z]/, (letter) => `-${letter.toLowerCase()}`);
}

/** Parses a flag that may be repeated. */
export function collect(value: string, earlier: readonly string[] = []): readonly string[] {
  return [...earlier, value];
}

/** Adds `--queue`, `--lock` and so on. */
export function addNamedTargets(command: Command): Command {
  for (const flag of Object.keys(NAMED_FOLDERS).map(flagOf)) {
    command.option(`--${flag} <name>`, `permission for this ${flag} name; repeatable`, collect);
  }
  return command;
}

/** @throws EngineError `INVALID_REQUEST` for an invalid name, before anything has been changed */
export function namedTargets(options: object): PermissionTarget[] {
  const targets = Object.entries(options)
    .filter(([kind]) => kind in NAMED_FOLDERS)
    .flatMap(([kind, names]) => names.map((name: string) => ({ [kind]: name })));
  for (const target of targets) keysOfTarget(target);
  return targets;
}
