import { spanOf } from "@d-engine/client/internal";
import { keyToString } from "@d-engine/codec";
import { readSchedules, schedulesRoot } from "@d-engine/coordination/internal";
import { realTime } from "@d-engine/core";
import type { SchedulesAnswer } from "../api-types.js";
import type { Fields } from "../http/read-json.js";
import { type CallContext, queryLocal } from "./call.js";
import { currentState } from "./keys.js";

/** Each schedule has at most two keys. */
const keysMax = 2_000;

/** Lists the status of each `@d-engine/coordination` schedule, sorted by name. */
export async function listSchedules(_: Fields, context: CallContext): Promise<SchedulesAnswer> {
  const span = spanOf({ prefix: schedulesRoot });
  const query = { kind: "range", ...span, ...currentState, limit: keysMax } as const;
  const { entries, more } = await queryLocal(context, query);
  const pairs = entries.map(({ key, value, modRevision }) => {
    return { key: keyToString(key), value, modRevision };
  });
  const schedules = readSchedules(pairs, realTime.wallMs()).map((standing) => ({
    name: standing.name,
    cron: standing.cron ?? null,
    timezone: standing.timezone ?? null,
    state: standing.state,
    latest: standing.latestMs ?? null,
    leftOut: standing.leftOutMs ?? null,
    next: standing.nextMs ?? null,
  }));
  return { schedules, more };
}
