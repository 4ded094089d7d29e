import { EngineError } from "../../base/errors.ts";
import type { Timer } from "../../base/ports/clock.ts";
import { pausedMsOf } from "../../coordination/recipe-ports.ts";
import type { QueueReader } from "../store/draft.ts";

/** The limit for one call of an `onComplete` or `onFailed` function. */
export const HOOK_MS_MAX = 30_000;
const tickMs = 1_000;

/**
 * Waits for what a hook has returned. It counts ticks, so that a blocked event loop or a takeover does
 * not use up the hook's time.
 *
 * @throws EngineError `WAIT_TIMEOUT`
 */
export async function withinHookLimit(
  { clock, client }: QueueReader,
  hook: "onComplete" | "onFailed",
  returned: unknown,
): Promise<void> {
  if (typeof Object(returned).then !== "function") return;
  let timer: Timer | undefined;
  const expired = new Promise<never>((_, reject) => {
    const tick = (leftMs: number): void => {
      const pausedMs = pausedMsOf(client);
      const next = () => tick(pausedMsOf(client) > pausedMs ? leftMs : leftMs - tickMs);
      if (leftMs > 0) timer = clock.setTimer(tickMs, next);
      else reject(hookTimeout(hook));
    };
    tick(HOOK_MS_MAX);
  });
  await Promise.race([returned, expired]).finally(() => timer?.cancel());
}

export function hookTimeout(hook: "onComplete" | "onFailed"): EngineError {
  return new EngineError("WAIT_TIMEOUT", `${hook} did not finish in ${HOOK_MS_MAX} ms`);
}
