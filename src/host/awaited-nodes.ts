import type { Driver } from "../member/node/driver/driver.ts";
import type { ProcessRef } from "../member/server/process-ref.ts";

type Node = Pick<Driver<unknown>, "isIdle" | "settled" | "closed">;

const nodes = new Map<Node, Pick<ProcessRef, "during">>();

/**
 * Keeps the process alive until the pending calls on `node` settle, because the node's timers and
 * files do not keep it alive. The check runs only on `beforeExit`, so it adds no cost per call.
 */
export function keepWhileAwaited(node: Node, keepAlive: Pick<ProcessRef, "during">): void {
  if (nodes.size === 0) process.on("beforeExit", keepAwaited);
  nodes.set(node, keepAlive);
  void node.closed.then(() => {
    nodes.delete(node);
    if (nodes.size === 0) process.off("beforeExit", keepAwaited);
  });
}

function keepAwaited(): void {
  for (const [node, keepAlive] of nodes) {
    if (!node.isIdle) void keepAlive.during(node.settled());
  }
}
