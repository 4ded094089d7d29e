import { pointText, selectorOf } from "../member/backup/catalog/choose-backup.ts";
import { recordChoice } from "../member/backup/catalog/line-records.ts";
import { nodeClock } from "../store/storage/node/node-clock.ts";
import type { CliIo } from "./cli-io.ts";
import { EXIT, type ExitCode } from "./exit-codes.ts";
import { type StoredBackupOptions, settingsOf } from "./stored-backups.ts";

/** Records which store later restores bring back. Without `--cluster`, a fork fails with the choices. */
export async function chooseLine(
  given: string | undefined,
  options: StoredBackupOptions,
  io: CliIo,
): Promise<ExitCode> {
  const { location, open } = settingsOf(given, options, io);
  const choice = { cluster: options.cluster ?? "", nowMs: nodeClock.wallMs() };
  const { catalog, line, rivals } = await recordChoice(open(location), choice);
  const [current, ...rejected] = [line, ...rivals].map((one) => selectorOf(one, catalog));
  if (options.json) {
    io.out(`${JSON.stringify({ current, rejected })}\n`);
    return EXIT.ok;
  }
  io.out(`ok, a restore brings back ${current}, which ends at ${pointText(line.head!)}\n`);
  for (const other of rejected) {
    io.out(
      `--cluster ${other} can still be restored; if that store writes again, you must choose again\n`,
    );
  }
  return EXIT.ok;
}
