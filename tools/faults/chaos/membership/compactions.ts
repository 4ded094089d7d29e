import { setTimeout as pause } from "node:timers/promises";
import { connectAdmin, isEngineError } from "d-engine/client";

const everyMs = 3_000;
const timeoutMs = 2_000;

/**
 * Makes one node after another clean its page files, because the load leaves too little garbage for
 * that. The history stays, since watches are checked against it.
 */
export async function runCompactions(
  endpoints: () => readonly string[],
  signal: AbortSignal,
): Promise<void> {
  for (let turn = 0; !signal.aborted; turn++) {
    await pause(everyMs);
    const all = endpoints();
    await using admin = connectAdmin([all[turn % all.length]!], { timeoutMs });
    await admin.compact({ revision: 1, timeoutMs }).catch((error: unknown) => {
      if (!isEngineError(error)) throw error;
    });
  }
}
