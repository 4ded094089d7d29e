import type { Clock } from "@d-engine/core";
import { ProcessRef as BaseProcessRef } from "@d-engine/node";
import { nodeClock } from "@d-engine/storage";

/** Keeps the process alive while a caller awaits work that is driven only by unref'd timers. */
export class ProcessRef extends BaseProcessRef {
  constructor(clock: Pick<Clock, "keepProcess"> = nodeClock) {
    super(clock);
  }
}
