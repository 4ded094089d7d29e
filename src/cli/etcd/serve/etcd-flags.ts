import { ConfigError, type ConfigOrigin } from "../../../host/config/config-error.ts";
import type { HONORED_FLAGS, HonoredFlag, KnownFlag } from "./flag-table.ts";
import { type FlagValue, type FlagValues, parseValue, VALUE_FORMS } from "./flag-values.ts";

/** Where a flag was set. */
export interface FlagSource {
  /** The name as it was written: `--data-dir`, `ETCD_DATA_DIR` or `data-dir`. */
  readonly key: string;
  readonly origin: ConfigOrigin;
  /** `command line`, `environment` or the path of the file. */
  readonly source: string;
}

export interface GivenFlag extends FlagSource {
  readonly value: FlagValue;
}

/** Builds the error for a flag. It omits the value, which may be a secret. */
export function flagError({ key, origin, source }: FlagSource, problem: string, fix: string) {
  return new ConfigError([{ key, value: undefined, origin, source, problem, fix }]);
}

/** The flags that were set, under their current names. */
export class EtcdFlags {
  readonly given = new Map<string, GivenFlag>();

  /**
   * Parses and stores a value. If a flag is repeated, the last value wins.
   *
   * @throws ConfigError for a malformed value, or if the flag is also set under its other name
   */
  set({ name, type }: KnownFlag, text: string, from: FlagSource): void {
    const value = parseValue(type, text);
    if (value === undefined) {
      const problem = `has the invalid value ${JSON.stringify(text)}`;
      throw flagError(from, problem, `use ${VALUE_FORMS[type]}`);
    }
    const earlier = this.given.get(name);
    if (earlier !== undefined && earlier.key !== from.key) {
      throw flagError(from, `conflicts with ${earlier.key} (${earlier.source})`, "remove one");
    }
    this.given.set(name, { ...from, value });
  }

  /** Returns a flag's value. An empty string or list counts as not set. */
  get<Name extends HonoredFlag>(name: Name): FlagValues[(typeof HONORED_FLAGS)[Name]] | undefined {
    const value = this.given.get(name)?.value;
    const isEmpty = typeof value !== "boolean" && String(value) === "";
    return isEmpty ? undefined : (value as FlagValues[(typeof HONORED_FLAGS)[Name]] | undefined);
  }

  /** Returns the name under which a flag was set, for messages. */
  keyOf(name: string): string {
    return this.given.get(name)?.key ?? `--${name}`;
  }

  error(name: string, problem: string, fix: string): ConfigError {
    const unset = { key: `--${name}`, origin: "default", source: "not set" } as const;
    return flagError(this.given.get(name) ?? unset, problem, fix);
  }
}
