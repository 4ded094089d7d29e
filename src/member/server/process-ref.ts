import type { Clock } from "../../base/ports/clock.ts";
import { nodeClock } from "../../store/storage/node/node-clock.ts";
import { ProcessRef as BaseProcessRef } from "../node/kv-node/process-ref.ts";

/** Keeps the process alive while a caller awaits work that is driven only by unref'd timers. */
export class ProcessRef extends BaseProcessRef {
  constructor(clock: Pick<Clock, "keepProcess"> = nodeClock) {
    super(clock);
  }
}
