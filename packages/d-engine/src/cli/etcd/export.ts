import { stat } from "node:fs/promises";
import { etcdSnapshotPieces } from "@d-engine/etcd";
import { loadBackup } from "@d-engine/server";
import { writeNewFile } from "@d-engine/server/internal";
import type { CliIo } from "../cli-io.js";
import { EXIT, type ExitCode } from "../exit-codes.js";
import { type RemoteOptions, withAdmin } from "../remote-options.js";

/** Takes a backup of the cluster and converts it to an etcd snapshot. */
export async function exportToEtcd(
  file: string,
  options: RemoteOptions,
  io: CliIo,
): Promise<ExitCode> {
  const view = await withAdmin(options, (admin) => loadBackup(admin.downloadSnapshot()));
  const { size: bytes } = await writeNewFile(file, etcdSnapshotPieces(view), (path) => stat(path));
  const { revision, keys } = view;
  const leases = [...view.state.leases.leases()].length;
  if (options.json) io.out(`${JSON.stringify({ file, bytes, revision, keys, leases })}\n`);
  else io.out(`ok, ${file}: ${keys} keys and ${leases} leases, at revision ${revision}\n`);
  return EXIT.ok;
}
