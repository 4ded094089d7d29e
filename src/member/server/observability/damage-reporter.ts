import { resolve } from "node:path";
import { isEngineError, type Logger, silentLogger } from "@d-engine/core";
import { shellWord } from "@d-engine/core/internal";
import { DamageList } from "@d-engine/kv/internal";
import { type DamageReporter, damageReport } from "@d-engine/node/internal";
import { type OwnedDirectory, withRecordedDamage } from "@d-engine/storage/internal";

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
