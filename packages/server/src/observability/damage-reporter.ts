import { type Logger, silentLogger } from "@d-engine/core";
import { shellWord } from "@d-engine/core/internal";
import type { DamageReporter } from "@d-engine/node/internal";
import type { OwnedDirectory } from "@d-engine/storage/internal";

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
    repairCommand: `npx d-engine repair --data-dir ${shellWord(directory.path)}`,
    found: warn,
    stopping(report) {
      warn(report);
      directory.monitor?.announceDamage(report);
    },
  };
}
