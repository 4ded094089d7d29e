/*
 * The position of a ready job: `PRIORITY` `1` `ORDER` `.SINCE`. A job that goes to the front has `0` and
 * its order reversed instead. The time is in the key so that the age of many jobs can be found without
 * their records. Version 0.3.0 leaves it out, and ignores it.
 *
 * As in Redis, jobs at the front of a priority above 0 are sorted by id. Their ages are then estimates.
 */
import { numberAt, sortable } from "../../../jobs/core/sortable.ts";
import { sortKey } from "../queue-keys.ts";

const digits = "0123456789abcdefghijklmnopqrstuvwxyz";
const idBytesMax = 64;

export function readyPosition(
  {
    id,
    priority,
    isFirst,
    order,
  }: { id: string; priority: number; isFirst: boolean; order: string },
  now: number,
): string {
  const byId = isFirst && priority > 0 ? `${Buffer.from(id).toString("hex", 0, idBytesMax)}-` : "";
  const inLine = isFirst ? `0${byId}${reversed(order)}` : `1${order}`;
  return `${sortKey(priority, "priority")}${inLine}.${sortable(Math.max(0, Math.floor(now)))}`;
}

/** Returns when the job at this position became ready, unless 0.3.0 has put it there. */
export function readySince(position: string): number | undefined {
  const at = position.lastIndexOf(".");
  return at < 0 ? undefined : numberAt(position, at + 1);
}

/** Returns the start of a position. Jobs that share it are sorted by age, in one direction or the other. */
export function laneOf(position: string): string {
  return position.slice(0, sortable(numberAt(position, 0)).length + 1);
}

/** Whether the newest job of the lane comes first. */
export function isReversed(lane: string): boolean {
  return lane.endsWith("0");
}

/** Returns a key part that sorts in the opposite order. */
function reversed(order: string): string {
  return Array.from(order, (digit) => digits.at(-1 - digits.indexOf(digit))).join("");
}
