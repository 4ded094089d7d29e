import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { EngineError } from "../../../base/errors.ts";
import { IDENTITY_NAME } from "../../../store/storage/directory/identity-file.ts";

/** Whether a node has started in the directory before, or an import or restore has filled it. */
export function hasNodeData(dataDir: string): boolean {
  return existsSync(join(dataDir, IDENTITY_NAME));
}

/** The members of a new cluster by ID, and the ID of this node. */
export interface FirstMembers {
  readonly nodeId: number;
  readonly initialCluster: Readonly<Record<number, string>>;
}

/** Whether a directory holds etcd's data. Starting in it would look like the loss of all keys. */
export function isEtcdDirectory(dataDir: string): boolean {
  const hasMember = ["snap", "wal"].some((name) => existsSync(join(dataDir, "member", name)));
  return hasMember && !hasNodeData(dataDir);
}

export function etcdDatabaseIn(dataDir: string): string {
  return join(dataDir, "member", "snap", "db");
}

/** The error for a directory of etcd, with the command that imports its data. */
export function etcdDirectoryError(dataDir: string, members?: FirstMembers): EngineError {
  const path = resolve(dataDir);
  const target = quoted(`${path}.d-engine`);
  const listed = Object.entries(members?.initialCluster ?? {}).map((member) => member.join("="));
  const isAlone = listed.length <= 1;
  const command = [
    "d-engine etcd import",
    `--from ${isAlone ? quoted(etcdDatabaseIn(path)) : "snapshot.db"}`,
    `--data-dir ${target}`,
    ...(members === undefined ? [] : [`--node-id ${members.nodeId}`]),
    ...(members === undefined ? [] : [`--initial-cluster ${quoted(listed.join(","))}`]),
  ];
  const first = isAlone
    ? "Stop etcd with SIGTERM, so that it writes all data to its file. Then run:"
    : 'With etcd running and all writers stopped, run "etcdctl snapshot save snapshot.db" once, ' +
      "and copy that file to every member. Each member prints its own command; for this one, run:";
  return new EngineError(
    "INVALID_REQUEST",
    `${path} is a data directory of etcd, and was left untouched. ${first}\n` +
      `  ${command.join(" ")}\n` +
      `Then start with ${target} as the data directory, or move it to the old path.`,
  );
}

function quoted(word: string): string {
  return /^[\w@%+=:,./\\-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
