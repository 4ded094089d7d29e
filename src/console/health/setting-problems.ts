import type { NodeReport } from "../../client/api/admin/cluster-admin.ts";
import { processOf } from "../../coordination/ownership/process-label.ts";
import { listSharers } from "../../member/server/local/sharers.ts";
import { errnoOf, storageError } from "../../store/storage/storage-errors.ts";
import type { LockDirectory } from "../store/read-processes.ts";
import type { Problem } from "./health-types.ts";

/** Processes usually share their settings, so more of them would only repeat the problems. */
const processesMax = 10;
/** Without these, a restore fails or the backups are exposed. */
const vital: ReadonlySet<string> = new Set(["backupTo", "backupKey"]);
const advice = "Give every process the same settings.";

/**
 * Reports the settings that live processes of a directory were given, but that are not in force.
 * `node` is the host's report, if it has responded.
 */
export async function readSettingProblems(
  { lockDirectory, system }: LockDirectory,
  node: NodeReport | undefined,
): Promise<Problem[]> {
  // A process that is blocked has not recorded what the latest takeover has cost it.
  const lacksBackups = node !== undefined && node.backups === undefined;
  const sharers = await listSharers(lockDirectory, system, processesMax, (one) => {
    return one.lostSettings !== undefined || (lacksBackups && one.backsUp === true);
  }).catch((error: unknown) => {
    throw errnoOf(error) ? storageError("listing", lockDirectory, error) : error;
  });
  return sharers.flatMap(({ label = "", backsUp, lostSettings = [] }): Problem[] => {
    const process = processOf(label);
    const who = process ? `Process ${process.pid} (${process.name})` : "A process";
    const isUnprotected = lacksBackups && (backsUp || lostSettings.includes("backupTo"));
    const none = `${who} asks for backups, but none are taken, because the host was started without backupTo. ${advice}`;
    const others = lostSettings.filter((name) => !(isUnprotected && name === "backupTo"));
    return [
      ...(isUnprotected ? [{ severity: "error", area: "backup", message: none } as const] : []),
      ...others.map(
        (name): Problem => ({
          severity: vital.has(name) ? "error" : "warning",
          area: name.startsWith("backup") ? "backup" : "node",
          message: `${who} sets ${name}, but the host's value is in force, and differs. ${advice}`,
        }),
      ),
    ];
  });
}
