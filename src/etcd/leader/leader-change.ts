import type { Timer } from "../../base/ports/clock.ts";
import type { EtcdNode } from "../etcd-node.ts";

/** Delay between attempts while the leader appears unchanged. */
const pauseMs = 50;

/** Resolves when the leader changes, or else after a short delay of at most `leftMs`. */
export async function leaderChange({ node, setup }: EtcdNode, leftMs: number): Promise<void> {
  let timer: Timer | undefined;
  let unsubscribe: (() => void) | undefined;
  await new Promise<void>((resolve) => {
    timer = setup.streams.watch.clock.setTimer(Math.min(leftMs, pauseMs), resolve);
    unsubscribe = node.driver.leader.subscribe(() => resolve());
  });
  timer?.cancel();
  unsubscribe?.();
}
