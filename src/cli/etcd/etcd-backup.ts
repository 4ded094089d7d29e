import { isEngineError } from "../../base/errors.ts";
import type { EtcdState } from "../../etcd/index.ts";
import { isUsableBcrypt } from "../../member/server/auth/bcrypt.ts";
import { restoreForeignState } from "../../member/server/backups/restore-foreign-state.ts";
import { ownNodeId } from "../../member/server/bootstrap/own-member.ts";
import { ENGINE_DEFAULTS } from "../../member/server/settings/options.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import { type CopyOptions, readEtcdFile, startCommand } from "./copy.ts";

/** Restores a file from `etcdctl snapshot save`, with its users and passwords. */
export async function restoreEtcdBackup(
  file: string,
  options: Omit<CopyOptions, "withoutPasswords" | "to">,
  io: CliIo,
): Promise<ExitCode> {
  const { state, checksum } = await readEtcdFile(file, { withLogins: true });
  const { identity, dataDir, revision } = await restoreForeignState({
    ...{ dataDir: options.dataDir, nodeId: options.nodeId, clusterToken: options.clusterToken },
    initialCluster: options.initialCluster ?? {
      [ownNodeId({ nodeId: options.nodeId })]: ENGINE_DEFAULTS.address,
    },
    ...{ state, checksum },
  });
  const { clusterId, nodeId, bootstrap } = identity;
  const members = bootstrap.members.map(({ id }) => id);
  warnOfUnusableHashes(state, io);
  if (options.json) {
    const facts = { dataDir, nodeId, clusterId, members, droppedKeys: 0 };
    io.out(`${JSON.stringify({ ...facts, format: "etcd", ...countsOf(state), revision })}\n`);
    return EXIT.ok;
  }
  const others = members.filter((id) => id !== nodeId).join(", ");
  const lines = [
    `ok, ${dataDir} is node ${nodeId} of the new cluster ${clusterId}`,
    `it has ${state.records.size} keys and ${state.leases.length} leases, at revision ${revision}`,
    ...(state.auth.users.size > 0 ? [`it has ${usersText(state)}`] : []),
    ...(others
      ? [`now restore the same file for node ${others}, before you start any of them`]
      : []),
    `start it with your flags for d-engine etcd serve, or with: ${startCommand(options, state, identity)}`,
  ];
  io.out(`${lines.join("\n")}\n`);
  return EXIT.ok;
}

/** Verifies a file from `etcdctl snapshot save`, and prints what it contains. */
export async function inspectEtcdBackup(
  file: string,
  { json }: { readonly json: boolean },
  io: CliIo,
): Promise<ExitCode> {
  const { state, checksum, bytes, hasChecksum } = await readEtcdFile(file, {
    withLogins: true,
  }).catch((error: unknown) => {
    // A file without passwords is intact all the same. Any other refusal comes again.
    if (!isEngineError(error, "INVALID_REQUEST")) throw error;
    return readEtcdFile(file, { withLogins: false });
  });
  const store = countsOf(state);
  if (json) {
    io.out(`${JSON.stringify({ file, format: "etcd", checksum, hasChecksum, bytes, store })}\n`);
    return EXIT.ok;
  }
  const lines = [
    `file       ${file}, ${bytes.toLocaleString("en-US")} bytes, in etcd's format`,
    `checksum   ${hasChecksum ? `ok, ${checksum}` : "none: a changed key or value goes unnoticed"}`,
    `store      revision ${store.revision}, ${store.keys} keys`,
    ...(store.leases > 0 ? [`leases     ${store.leases}`] : []),
    ...(store.users > 0 ? [`users      ${usersText(state)}`] : []),
  ];
  io.out(`${lines.join("\n")}\n`);
  return EXIT.ok;
}

function countsOf({ revision, records, leases, auth }: EtcdState) {
  const logins = { users: auth.users.size, roles: auth.roles.size, authEnabled: auth.enabled };
  return { revision, keys: records.size, leases: leases.length, ...logins };
}

function usersText({ auth: { users, enabled } }: EtcdState): string {
  const passwords = [...users.values()].filter(({ password }) => password.length > 0).length;
  return `${users.size} users, ${passwords} with a password; authentication is ${enabled ? "on" : "off"}`;
}

function warnOfUnusableHashes({ auth }: EtcdState, io: CliIo): void {
  for (const { name, password } of auth.users.values()) {
    const isOfEtcd = password[0] === "$".charCodeAt(0);
    if (!isOfEtcd || isUsableBcrypt(password)) continue;
    io.err(
      `d-engine: user ${Buffer.from(name, "latin1")} cannot log in, because the password's hash is ` +
        'invalid or has a bcrypt cost above 16: run "d-engine user passwd" with --data-dir',
    );
  }
}
