import { stat } from "node:fs/promises";
import { EngineError } from "@d-engine/core";
import { DataRepair, type RepairReport, verifyBackup } from "@d-engine/server";
import type { CliIo } from "./cli-io.js";
import { EXIT, type ExitCode } from "./exit-codes.js";
import { writeNewFile } from "./new-file.js";
import { reportLines, waysOut } from "./repair-lines.js";

export interface RepairCommandOptions {
  readonly dataDir: string;
  readonly apply: boolean;
  readonly reset: boolean;
  readonly acceptDataLoss: boolean;
  readonly salvage?: string;
  readonly json: boolean;
}

/** What was done beyond looking. */
interface Done {
  readonly salvaged: string | undefined;
  /** Where everything is that was taken away. */
  readonly keptIn: string | undefined;
}

/** What root wrote, the node could not read: files are for their owner alone. */
async function refuseOther({ dataDir, apply, reset }: RepairCommandOptions): Promise<void> {
  if (!apply && !reset) return;
  const owner = await stat(dataDir).then(
    ({ uid }) => uid,
    () => undefined,
  );
  const user = process.getuid?.();
  if (owner === undefined || user === undefined || owner === user) return;
  const message = `${dataDir} belongs to user ${owner}, not ${user}: repair it as the user of the node`;
  throw new EngineError("STORAGE_PERMISSION_DENIED", message);
}

/** Examines a data directory, and does with it what was asked for. */
export async function repairData(options: RepairCommandOptions, io: CliIo): Promise<ExitCode> {
  await refuseOther(options);
  await using repair = await DataRepair.open(options.dataDir);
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
  // Who repeats a repair that had come to its end is told that all is well.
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
  { dataDir, reset }: RepairCommandOptions,
): readonly string[] {
  const saved = salvaged === undefined ? [] : [`ok, ${salvaged} is a backup of what can be read`];
  if (wouldStart(report)) return [...saved, "ok, nothing is damaged"];
  if (keptIn === undefined) return [...saved, ...waysOut(report, dataDir)];
  const done = reset ? "everything was set aside" : "repaired";
  return [...saved, `ok, ${done}; what was taken away is in ${dataDir}/${keptIn}`];
}

function jsonReport(report: RepairReport, { salvaged, keptIn }: Done): object {
  const { nodeId, state, lost, damages, ...others } = report;
  return {
    ...others,
    nodeId: nodeId ?? null,
    damages: damages.map(({ file, offset, what }) => ({ file, offset: offset ?? null, what })),
    state: state ?? null,
    lost: lost ?? null,
    salvaged: salvaged ?? null,
    keptIn: keptIn ?? null,
  };
}

function lines(texts: readonly string[]): string {
  return texts.map((text) => `${text}\n`).join("");
}
