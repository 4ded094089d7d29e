import type { SettingRule } from "../../base/settings/setting-rule.ts";
import { CONSOLE_LEVELS } from "../../console/console.ts";
import { ENGINE_DEFAULTS } from "../../member/server/settings/options.ts";
import { ENGINE_RULES, type SettingName } from "../../member/server/settings/setting-rules.ts";
import { ETCD_LIMIT_RULES } from "../etcd-limits.ts";
import { CONSOLE_DEFAULT } from "../node-port.ts";
import { LOG_LEVELS } from "./log-levels.ts";
import {
  type ConfigName,
  type ConfigValues,
  flagOf,
  OWN_KEYS,
  SECRETS,
  snakeCase,
  tableRows,
} from "./setting-table.ts";
import { UPSTREAM_KEYS } from "./upstream-keys.ts";

/** The validation rule for a scalar or structured setting. */
export type ConfigRule =
  | SettingRule
  | { readonly kind: "path" }
  | { readonly kind: "address"; readonly portMin: 0 | 1 }
  | { readonly kind: "addresses" }
  | { readonly kind: "members" }
  | { readonly kind: "ids" }
  | { readonly kind: "zone" }
  | { readonly kind: "nodeId" };

/** The definition of a setting, shared by all configuration sources and the documentation. */
export interface ConfigSetting {
  readonly name: ConfigName;
  /** The dotted TOML key, such as `raft.election.election_timeout_ms`. */
  readonly path: string;
  readonly section: string;
  readonly key: string;
  readonly description: string;
  readonly flag: string;
  readonly variable: string;
  /** Equivalent keys in the Rust implementation of d-engine. */
  readonly upstream: readonly string[];
  readonly rule: ConfigRule;
  readonly usual: unknown;
  readonly secret: boolean;
}

const DATA_DIR = "./data";

const OWN_RULES: { readonly [K in Exclude<ConfigName, SettingName> | "nodeId"]: ConfigRule } = {
  nodeId: { kind: "nodeId" },
  dataDir: { kind: "path" },
  listen: { kind: "address", portMin: 0 },
  advertise: { kind: "address", portMin: 1 },
  adminListen: { kind: "address", portMin: 0 },
  console: { kind: "choice", choices: CONSOLE_LEVELS },
  etcd: { kind: "choice", choices: [true, false] },
  ...ETCD_LIMIT_RULES,
  initialCluster: { kind: "members" },
  join: { kind: "addresses" },
  foundWithout: { kind: "ids" },
  zone: { kind: "zone" },
  logLevel: { kind: "choice", choices: LOG_LEVELS },
};

/** The default value of every setting. */
export const CONFIG_DEFAULTS: ConfigValues = Object.freeze({
  ...ENGINE_DEFAULTS,
  dataDir: DATA_DIR,
  listen: undefined,
  advertise: undefined,
  adminListen: undefined,
  console: CONSOLE_DEFAULT,
  etcd: false,
  etcdTxnOpsMax: undefined,
  etcdRequestBytesMax: undefined,
  logLevel: undefined,
});

const rules: { readonly [K in ConfigName]: ConfigRule } = { ...ENGINE_RULES, ...OWN_RULES };

/** Every setting, in the order of the documentation. */
export const SETTINGS: readonly ConfigSetting[] = tableRows().map(
  ({ name, section, description }) => {
    const key = OWN_KEYS[name] ?? snakeCase(name);
    const path = `${section}.${key}`;
    return {
      name,
      path,
      section,
      key,
      description,
      flag: flagOf(name),
      variable: `D_ENGINE__${path.toUpperCase().replaceAll(".", "__")}`,
      upstream: Object.keys(UPSTREAM_KEYS).filter((other) => UPSTREAM_KEYS[other]?.name === name),
      rule: rules[name],
      usual: CONFIG_DEFAULTS[name],
      secret: SECRETS.has(name),
    };
  },
);

const byName = new Map(SETTINGS.map((setting) => [setting.name as string, setting]));

export function settingNamed(name: string): ConfigSetting | undefined {
  return byName.get(name);
}
