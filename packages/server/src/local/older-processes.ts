import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { EngineError } from "@d-engine/core";
import { EXCHANGE_LEVEL } from "@d-engine/kv/internal";
import type { LocalSystem } from "@d-engine/storage";
import { bestEffort } from "@d-engine/storage/internal";
import { leasesEnding, parseHeader } from "./lease-list.js";

/**
 * Refuses the first exchange while a process of 0.3.0 shares the directory, because that process could
 * not take over afterwards. Workers use transactions meanwhile, and ask again every ten seconds.
 */
export function objectionOfOlderProcesses(
  level: number,
  lockDirectory: string,
  { pinned }: LocalSystem,
): EngineError | undefined {
  if (level !== EXCHANGE_LEVEL) return undefined;
  const directory = pinned?.resolve(lockDirectory) ?? lockDirectory;
  let older: number | undefined;
  // A process may exit, and remove its list, at any moment.
  bestEffort(() => {
    for (const name of readdirSync(directory)) {
      if (!name.endsWith(leasesEnding)) continue;
      bestEffort(() => {
        const [line = ""] = readFileSync(join(directory, name), "utf8").split("\n", 1);
        const { pid, label, isCandidate } = parseHeader(line);
        if (label !== undefined && isCandidate === undefined) older = pid;
      });
    }
  });
  if (older === undefined) return undefined;
  const message = `this operation needs feature level ${level}, which process ${older} does not support`;
  return new EngineError("VERSION_MISMATCH", message);
}
