import type { LogIndex } from "../../../src/base/ids.ts";
import type { MembershipConfiguration } from "../../../src/raft/membership/configuration.ts";
import { ConfigurationLog } from "../../../src/raft/membership/configuration-log.ts";
import type { ClusterChecker } from "../../../src/raft/testing/cluster-checker.ts";

/** The configuration that results from applying all committed entries up to `index`. */
export function committedConfiguration(
  checker: ClusterChecker,
  bootstrap: MembershipConfiguration,
  index: LogIndex,
): MembershipConfiguration {
  const configurations = new ConfigurationLog(bootstrap);
  for (let at = 1; at <= index; at++) {
    const entry = checker.committedEntry(at as LogIndex);
    if (entry === undefined) throw new Error(`entry ${at} is applied but not committed`);
    configurations.append(entry);
  }
  return configurations.current;
}
