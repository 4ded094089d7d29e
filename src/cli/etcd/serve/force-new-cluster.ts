import type { Logger } from "@d-engine/core";
import { rescueOnce } from "@d-engine/server/internal";
import { rescueLines } from "../../run-rescue.js";
import { hasNodeData } from "./data-directory.js";

/** Carries out `--force-new-cluster`, which acts only at the first start that has it. */
export async function forceNewCluster(dataDir: string, logger: Logger): Promise<void> {
  const hasData = hasNodeData(dataDir);
  const done = await rescueOnce(dataDir, hasData);
  if (done?.kind === "rescued") {
    const next = 'remove the flag, and add members with "etcdctl member add"';
    logger.warn(`--force-new-cluster: ${[...rescueLines(dataDir, done), next].join("; ")}`);
    return;
  }
  const why =
    done !== undefined
      ? "this node is the only member"
      : hasData
        ? 'the previous start had it too; to rescue this member again, use "d-engine rescue"'
        : "the data directory is empty";
  logger.warn(`--force-new-cluster has no effect, and should be removed: ${why}`);
}
