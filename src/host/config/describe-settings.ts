import { bySection } from "./print-config.ts";
import { configDemandOf } from "./read-value.ts";
import { type ConfigSetting, SETTINGS } from "./schema.ts";
import { tomlLine } from "./toml-text.ts";

/** Returns a configuration file with every setting commented out at its default. */
export function defaultsToml(): string {
  return bySection(
    SETTINGS.map((setting) => ({ setting })),
    ({ setting }) => [
      "",
      `# ${setting.description}.`,
      `# ${demandWithUnit(setting)}`,
      setting.usual === undefined
        ? `# ${setting.key} =`
        : `# ${tomlLine(setting.key, setting.usual)}`,
    ],
  );
}

/** Describes every setting in machine-readable form. */
export function defaultsJson(): object[] {
  return SETTINGS.map((setting) => ({
    name: setting.name,
    key: setting.path,
    flag: setting.flag,
    variable: setting.variable,
    default: setting.usual ?? null,
    mustBe: configDemandOf(setting.rule),
    description: setting.description,
    upstream: setting.upstream,
    secret: setting.secret,
  }));
}

export function demandWithUnit({ name, rule }: ConfigSetting): string {
  // Released versions parse up to 1 GiB, but no node starts unless two values fit in a request.
  if (name === "valueBytesMax") return "An integer from 0 to just under 512 MiB.";
  const demand = configDemandOf(rule);
  return `${demand[0]!.toUpperCase()}${demand.slice(1)}.`;
}
