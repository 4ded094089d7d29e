import { isEngineError } from "../../../base/errors.ts";
import type { LogIndex } from "../../../base/ids.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import type { BackedUpNode } from "../../backup/upload/backed-up-node.ts";
import type { KvNode } from "../../node/kv-node/kv-node.ts";

/**
 * Implements `BackedUpNode.readLog`. A damaged entry would fail the next start. It has been applied,
 * so the running node can still save its effect and remove it (rule: damage-stays-reported).
 */
export function logReader(
  driver: Pick<KvNode["driver"], "readLog" | "replaceLog">,
  logger: Pick<Logger, "error">,
): BackedUpNode["readLog"] {
  return async (from, to, bytesMax) => {
    const read = () =>
      driver.readLog(from as LogIndex, to as LogIndex, bytesMax).catch(unlessPurged);
    try {
      return await read();
    } catch (error) {
      if (!isEngineError(error, "DATA_CORRUPTION")) throw error;
      const outcome = await driver
        .replaceLog()
        .then(read)
        .then(() => "No data is lost, and the store no longer needs this file", stillNeeded);
      logger.error(`${findingOf(error)}. ${outcome}. Check the disk for faults`);
      return undefined;
    }
  };
}

function unlessPurged(error: unknown): undefined {
  if (!isEngineError(error, "INVALID_REQUEST")) throw error;
}

function stillNeeded(error: Error): string {
  const cause = isEngineError(error, "DATA_CORRUPTION") ? "" : ` (${error.message})`;
  return `The file cannot be removed yet${cause}, so the next start may need "d-engine repair"`;
}

/** Leaves out the advice, which is meant for a node that does not start. */
function findingOf({ message }: Error): string {
  return message.replace(/; acknowledged writes may be lost.*|[;:] run 'd-engine repair'.*/, "");
}
