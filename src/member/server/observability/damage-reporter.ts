import { resolve } from "node:path";
import { isEngineError } from "../../../base/errors.ts";
import { type Logger, silentLogger } from "../../../base/ports/logger.ts";
import { shellWord } from "../../../base/shell-word.ts";
import { DamageList } from "../../../store/kv/pages/damage-list.ts";
import type { OwnedDirectory } from "../../../store/storage/node/owned-directory.ts";
import { withRecordedDamage } from "../../../store/storage/node/recorded-damage.ts";
import { damageReport } from "../../node/driver/condition/damage-monitor.ts";
import type { DamageReporter } from "../../node/driver/driver-setup.ts";

/** Shows damage to a program without a logger, and stops the guests of a host that it has stopped. */
export function damageReporter(
  directory: OwnedDirectory,
  logger: Logger = silentLogger,
): DamageReporter {
  const warn = (report: string): void => {
    if (logger === silentLogger)
      process.emitWarning(`d-engine: ${report}`, { code: "D_ENGINE_DAMAGE" });
  };
  return {
    repairCommand: repairCommand(directory.path),
    found: warn,
    stopping(report) {
      warn(report);
      directory.monitor?.announceDamage(report);
    },
  };
}

/** Returns what a node would report after a start on `dataDir`, or why that cannot be read. */
export async function recordedDamage(dataDir: string): Promise<string | undefined> {
  const path = resolve(dataDir);
  try {
    return await withRecordedDamage(path, (encoded, pages) => {
      const known = new DamageList(() => pages);
      known.recall(encoded);
      return damageReport(known, repairCommand(path));
    });
  } catch (error) {
    if (isEngineError(error)) return error.message;
    throw error;
  }
}

function repairCommand(path: string): string {
  return `npx d-engine repair --data-dir ${shellWord(path)}`;
}
