import type { Clock } from "@d-engine/core";
import { ProcessRef as BaseProcessRef } from "@d-engine/node";
import { nodeClock } from "@d-engine/storage";

/** Keeps this process from exiting while somebody waits for what only background timers bring about. */
export class ProcessRef extends BaseProcessRef {
  constructor(clock: Pick<Clock, "keepProcess"> = nodeClock) {
    super(clock);
  }
}
