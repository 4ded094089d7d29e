import type { ConfigOrigin } from "./config-error.ts";
import type { Given } from "./given.ts";
import { settingNamed } from "./schema.ts";

/** Extracts settings from command-line flags, ignoring all other options. */
export function readFlags(options: Readonly<Record<string, unknown>>): Given[] {
  return Object.entries(options).flatMap(([name, raw]) => {
    const setting = settingNamed(name);
    return setting === undefined ? [] : named(name, raw, "commandLine", setting.flag);
  });
}

/** Extracts settings from options passed in code. Unknown options are reported as problems. */
export function readOptions(options: Readonly<Record<string, unknown>>): Given[] {
  return Object.entries(options).flatMap(([name, raw]) => named(name, raw, "option", name));
}

function named(name: string, raw: unknown, origin: ConfigOrigin, key: string): Given[] {
  if (raw === undefined) return [];
  const setting = settingNamed(name);
  const meaning =
    setting === undefined ? ({ kind: "unknown" } as const) : { kind: "setting" as const, setting };
  const source = origin === "commandLine" ? "command line" : "option";
  return [{ key, path: name, raw, text: origin === "commandLine", origin, source, meaning }];
}
