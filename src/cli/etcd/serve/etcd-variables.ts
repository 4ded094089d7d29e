import type { Environment } from "../../../host/config/environment.ts";
import type { FlagSource } from "./etcd-flags.ts";
import { findFlag, type KnownFlag } from "./flag-table.ts";

export interface EtcdVariables {
  readonly known: readonly {
    readonly flag: KnownFlag;
    readonly text: string;
    readonly from: FlagSource;
  }[];
  /** The names of variables that start with `ETCD_`, but belong to no flag. */
  readonly unknown: readonly string[];
}

/** Finds the variables that configure an etcd server. Empty ones count as not set. */
export function etcdVariables(environment: Environment): EtcdVariables {
  const variables = Object.entries(environment).flatMap(([key, text]) => {
    if (!/^ETCD_[A-Z\d_]+$/.test(key) || text === undefined || text === "") return [];
    const flag = findFlag(key.slice("ETCD_".length).toLowerCase().replaceAll("_", "-"));
    return [{ flag, text, from: { key, origin: "environment", source: "environment" } as const }];
  });
  return {
    known: variables.flatMap(({ flag, ...rest }) => (flag === undefined ? [] : { flag, ...rest })),
    unknown: variables.filter(({ flag }) => flag === undefined).map(({ from }) => from.key),
  };
}
