import { isEngineError } from "../../../base/errors.ts";
import { readEtcdVoters } from "../../../etcd/index.ts";
import { parseHostPort } from "../../../wire/rpc/endpoints.ts";
import { withFile } from "../copy.ts";
import { etcdDatabaseIn } from "./data-directory.ts";
import type { MemberSettings } from "./member-settings.ts";

/**
 * Returns the member with the cluster that etcd's data directory lists. `--initial-cluster` is often
 * outdated: with kubeadm, it lists only the members that existed when this one joined.
 */
export function withStoredCluster(dataDir: string, member: MemberSettings): MemberSettings {
  const scheme = member.dialed.isSecure ? "https://" : "http://";
  try {
    const initialAddresses = withFile(etcdDatabaseIn(dataDir), readEtcdVoters)
      .map((urls) => [...urls].sort().find((url) => url.startsWith(scheme)) ?? "")
      .map((url) => parseHostPort(url.slice(scheme.length)).text)
      .sort();
    const isListed = initialAddresses.includes(member.dialed.address);
    return isListed ? { ...member, initialAddresses } : member;
  } catch (error) {
    // The import itself reports what is wrong with the file.
    if (!isEngineError(error)) throw error;
    return member;
  }
}
