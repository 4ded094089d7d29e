import { EngineError } from "../base/errors.ts";
import { checkOf } from "../client/api/arguments/checks.ts";
import { declareCall } from "../client/api/arguments/declare-call.ts";
import type { TestDate } from "../coordination/internal/test-date.ts";
import { nodeClock } from "../store/storage/node/node-clock.ts";

const yearsMax = 1_000;
const skipMsMax = yearsMax * 365 * 86_400_000;

const checkSkipTime = declareCall("skipTime", {
  ms: checkOf(`a number of milliseconds, from 0 to ${yearsMax} years`, (value) => {
    return typeof value === "number" && value >= 0 && value <= skipMsMax;
  }),
});

/**
 * In event-loop iterations. An engine in memory needs a few for each call, so the reads between two
 * writes of a worker fit in `quiet`. `max` ends the wait if the program never stops writing.
 */
const iterations = { quiet: 50, max: 2_000 };

/**
 * Moves `date` forward. It first lets the engine finish the work that is ready, because a delay
 * that began right after the skip would count from the new date. It does so again afterward, so
 * that the next line of a test sees the effect.
 */
export async function skipTime(
  date: TestDate | undefined,
  store: { readonly revision: number },
  ms: number,
): Promise<void> {
  checkSkipTime({ ms });
  if (date === undefined) {
    const what = "skipTime: this engine stores its data on disk";
    throw new EngineError(
      "INVALID_REQUEST",
      `${what}; use EmbeddedEngine.startInMemory() in tests`,
    );
  }
  await settle(store);
  date.skip(ms);
  await settle(store);
}

async function settle(store: { readonly revision: number }): Promise<void> {
  for (let count = 0, quiet = 0; count < iterations.max && quiet < iterations.quiet; count++) {
    const { revision } = store;
    await new Promise<void>((resolve) => nodeClock.defer(resolve));
    quiet = store.revision === revision ? quiet + 1 : 0;
  }
}
