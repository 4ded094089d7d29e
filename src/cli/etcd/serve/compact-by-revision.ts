import { isEngineError } from "../../../base/errors.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import type { EmbeddedEngine } from "../../../host/embedded-engine.ts";

/** etcd's interval. Clients rely on it: they can always look back a few minutes. */
export const COMPACT_EVERY_MS = 5 * 60_000;

/** While the node leads, compacts all but the last `revisions` at intervals, until it closes. */
export function compactByRevision(engine: EmbeddedEngine, revisions: number, logger: Logger): void {
  let compacted = 0;
  const compact = async (): Promise<void> => {
    if (engine.leaderInfo?.leaderId !== engine.identity.nodeId) return;
    const revision = engine.localNode.status().revision - revisions;
    if (revision <= compacted) return;
    try {
      await engine.client().compact(revision);
      compacted = revision;
      logger.info(`compacted the history up to revision ${revision}`);
    } catch (error) {
      if (isEngineError(error, "COMPACTED")) return;
      logger.warn(`cannot compact the history up to revision ${revision}; will retry`, { error });
    }
  };
  const timer = setInterval(() => void compact(), COMPACT_EVERY_MS).unref();
  void engine.closed.then(() => clearInterval(timer));
}
