import { withoutSeal } from "../../../src/member/backup/format/backup-file.ts";
import { loadBackup } from "../../../src/member/backup/format/load-backup.ts";
import { DataRepair } from "../../../src/member/server/repair/data-repair.ts";
import type { RepairReport } from "../../../src/member/server/repair/repair-report.ts";
import { tryStart } from "./offline-node.ts";

export async function examine(dataDir: string): Promise<RepairReport> {
  await using repair = await DataRepair.open(dataDir);
  return repair.report;
}

/** Salvages a backup and returns the number of keys in it. */
export async function salvagedKeys(dataDir: string): Promise<number> {
  await using repair = await DataRepair.open(dataDir);
  const view = await loadBackup(withoutSeal(repair.salvage()));
  return view.scanPrefix(new Uint8Array(0)).entries.length;
}

/** Repairs in place if the report allows, or else resets. Returns what the next startup finds. */
export async function repairAndStart(dataDir: string) {
  const repair = await DataRepair.open(dataDir);
  const { report } = repair;
  const isInPlace = report.remedy === "mend" || report.remedy === "goBack";
  const accepted = { acceptDataLoss: report.remedy !== "mend" };
  const done = isInPlace ? repair.apply(accepted) : repair.reset(accepted);
  const { keptIn } = await done.finally(() => repair.close());
  return { report, keptIn, started: await tryStart(dataDir) };
}
