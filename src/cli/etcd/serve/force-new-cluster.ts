import type { Logger } from "../../../base/ports/logger.ts";
import { rescueOnce } from "../../../member/server/repair/rescue-once.ts";
import { rescueLines } from "../../run-rescue.ts";
import { hasNodeData } from "./data-directory.ts";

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
