import { stat } from "node:fs/promises";
import { etcdSnapshotPieces } from "../../etcd/index.ts";
import { withScratchPages } from "../../member/backup/format/load-backup.ts";
import { loadForExport } from "../../member/backup/format/load-for-export.ts";
import { temporaryDirectoryName, writeNewFile } from "../../member/backup/targets/new-file.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import { type RemoteOptions, withAdmin } from "../remote-options.ts";

/** Takes a backup of the cluster and converts it to an etcd snapshot. */
export async function exportToEtcd(
  file: string,
  options: RemoteOptions,
  io: CliIo,
): Promise<ExitCode> {
  const directory = await temporaryDirectoryName(`${file}.scratch`);
  const { bytes, revision, keys, leases } = await withScratchPages(directory, async (scratch) => {
    const { view, leases } = await withAdmin(options, (admin) =>
      loadForExport(admin.downloadSnapshot(), scratch),
    );
    const { size } = await writeNewFile(file, etcdSnapshotPieces(view), (path) => stat(path));
    return { bytes: size, revision: view.revision, keys: view.keys, leases };
  });
  if (options.json) io.out(`${JSON.stringify({ file, bytes, revision, keys, leases })}\n`);
  else io.out(`ok, ${file}: ${keys} keys and ${leases} leases, at revision ${revision}\n`);
  return EXIT.ok;
}
