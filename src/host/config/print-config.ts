import { resolveSettings } from "../../member/server/settings/options.ts";
import { oneLine } from "./config-error.ts";
import { mergedValues, type SourcedValues } from "./resolve-config.ts";
import { type ConfigSetting, SETTINGS } from "./schema.ts";
import { tomlLine } from "./toml-text.ts";

/** A setting and its effective value. */
export interface EffectiveSetting {
  readonly setting: ConfigSetting;
  /** `undefined` if the setting has no value. Secrets are masked. */
  readonly value: unknown;
  /** A human-readable description of where the value was set. */
  readonly source: string;
}

/** Lists the effective value of every setting, in schema order. */
export function effectiveSettings(values: SourcedValues): EffectiveSetting[] {
  const merged = mergedValues(values);
  const { electionTimeoutMs, clockDriftMax } = merged;
  const { leaseDurationMs } = resolveSettings({
    electionTimeoutMs,
    clockDriftMax,
    heartbeatIntervalMs: 1,
  }).raft;
  return SETTINGS.map((setting) => {
    const placed = values.get(setting.name);
    if (placed === undefined) {
      if (setting.name === "nodeId" && merged.nodeId === "auto") {
        return { setting, value: "auto", source: "default with a pattern" };
      }
      if (setting.name !== "leaseDurationMs") {
        return { setting, value: merged[setting.name], source: "default" };
      }
      const follows = values.has("electionTimeoutMs") || values.has("clockDriftMax");
      const source = follows ? "follows election_timeout_ms" : "default";
      return { setting, value: leaseDurationMs, source };
    }
    const source = placed.origin === "file" ? placed.source : `${placed.source}, ${placed.key}`;
    return { setting, value: setting.secret ? "(not shown)" : placed.value, source };
  });
}

/**
 * Formats the settings as an equivalent TOML file, with each value's source and without secrets.
 */
export function printedToml(settings: readonly EffectiveSetting[]): string {
  return bySection(settings, ({ setting, value, source }) => {
    if (value === undefined) return [`# ${setting.key} is not set`];
    if (setting.secret) {
      return [
        `# ${setting.key} is ${source === "default" ? "not set" : `set, not shown  (${source})`}`,
      ];
    }
    return [`${tomlLine(setting.key, value)}  # ${oneLine(source)}`];
  });
}

/** Formats the settings as a JSON object keyed by path. */
export function printedJson(settings: readonly EffectiveSetting[]): object {
  return Object.fromEntries(
    settings.map(({ setting, value, source }) => [setting.path, { value: value ?? null, source }]),
  );
}

/** Groups lines under TOML section headings. */
export function bySection<T extends { readonly setting: ConfigSetting }>(
  settings: readonly T[],
  linesOf: (one: T) => readonly string[],
): string {
  const sections = [...new Set(settings.map(({ setting }) => setting.section))];
  return sections
    .map((section) => {
      const own = settings.filter(({ setting }) => setting.section === section);
      return [`[${section}]`, ...own.flatMap(linesOf), ""].join("\n");
    })
    .join("\n");
}
