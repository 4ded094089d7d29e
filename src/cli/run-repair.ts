import { verifyBackup } from "../member/backup/format/backup-file.ts";
import { writeNewFile } from "../member/backup/targets/new-file.ts";
import { DataRepair } from "../member/server/repair/data-repair.ts";
import type { AffectedKeys, RepairReport } from "../member/server/repair/repair-report.ts";
import type { CliIo } from "./cli-io.ts";
import { EXIT, type ExitCode } from "./exit-codes.ts";
import { jsonBytes } from "./printable.ts";
import { progressPrinter } from "./progress.ts";
import { recoveryOptions, reportLines } from "./repair-lines.ts";
import { requireOwner } from "./require-owner.ts";
import { RESCUE_ADVICE } from "./rescue-advice.ts";

export interface RepairCommandOptions {
  readonly dataDir: string;
  readonly apply: boolean;
  readonly reset: boolean;
  readonly trustCopy: boolean;
  readonly acceptDataLoss: boolean;
  readonly salvage?: string;
  readonly json: boolean;
}

/** The actions that a repair command took. */
interface Done {
  readonly salvaged: string | undefined;
  /** The folder that holds the files that were moved aside. */
  readonly keptIn: string | undefined;
}

/** Inspects a data directory and performs the requested salvage, repair or reset. */
export async function repairData(options: RepairCommandOptions, io: CliIo): Promise<ExitCode> {
  const { apply, reset, trustCopy } = options;
  if (apply || reset || trustCopy) await requireOwner(options.dataDir, "repair");
  await using repair = await DataRepair.openWithProgress(options.dataDir, progressPrinter(io));
  const { report } = repair;
  if (!options.json) io.out(lines(reportLines(report)));
  const done = await act(repair, options);
  if (options.json) io.out(`${JSON.stringify(jsonReport(report, done))}\n`);
  else io.out(lines(outcome(report, done, options)));
  const isLeft = !wouldStart(report) && done.keptIn === undefined;
  return isLeft && done.salvaged === undefined ? EXIT.negative : EXIT.ok;
}

function wouldStart({ remedy, obstacles }: RepairReport): boolean {
  return remedy === "none" && obstacles === undefined;
}

async function act(repair: DataRepair, options: RepairCommandOptions): Promise<Done> {
  const { salvage, apply, reset } = options;
  if (salvage !== undefined) await writeNewFile(salvage, repair.salvage(), verifyBackup);
  if (options.trustCopy) await repair.trustCopy();
  // Repeating a completed repair is a successful no-op.
  const isDue = !wouldStart(repair.report);
  const repaired =
    isDue && apply
      ? await repair.apply(options)
      : isDue && reset
        ? await repair.reset(options)
        : undefined;
  return { salvaged: salvage, keptIn: repaired?.keptIn };
}

function outcome(
  report: RepairReport,
  { salvaged, keptIn }: Done,
  { dataDir, reset, trustCopy }: RepairCommandOptions,
): readonly string[] {
  const saved = salvaged === undefined ? [] : [`ok, ${salvaged} is a backup of what can be read`];
  if (trustCopy)
    return [...saved, "ok, the directory is trusted; do the same on the other members"];
  if (wouldStart(report)) {
    const rescue = report.members.length > 1 && !report.isCustom ? [RESCUE_ADVICE] : [];
    return [...saved, ...rescue, "ok, nothing is damaged"];
  }
  if (keptIn === undefined) return [...saved, ...recoveryOptions(report, dataDir)];
  const done = reset ? "everything was set aside" : "repaired";
  return [...saved, `ok, ${done}; what was taken away is in ${dataDir}/${keptIn}`];
}

function jsonReport(report: RepairReport, { salvaged, keptIn }: Done): object {
  const { nodeId, state, lost, damages, affected, ...others } = report;
  return {
    ...others,
    nodeId: nodeId ?? null,
    damages: damages.map(({ file, offset, what }) => ({ file, offset: offset ?? null, what })),
    ...(affected && {
      affected: {
        ...affected,
        items: affected.items.map(jsonKeys),
        older: affected.older?.map(jsonRange),
      },
    }),
    state: state ?? null,
    lost: lost ?? null,
    salvaged: salvaged ?? null,
    keptIn: keptIn ?? null,
  };
}

function jsonKeys(item: AffectedKeys): object {
  if (item.kind !== "range") return { kind: item.kind, ...jsonBytes("key", item.key) };
  return jsonRange(item);
}

function jsonRange({
  from,
  to,
  ...others
}: {
  from: Uint8Array;
  to: Uint8Array | undefined;
}): object {
  return { ...others, ...jsonBytes("from", from), ...(to ? jsonBytes("to", to) : { to: null }) };
}

function lines(texts: readonly string[]): string {
  return texts.map((text) => `${text}\n`).join("");
}
