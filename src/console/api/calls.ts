import type { Overview } from "../cluster/overview.ts";
import { readLocks } from "../store/read-locks.ts";
import { readScheduleList } from "../store/read-schedule-list.ts";
import { answer, type Call, type StoreContext } from "./call.ts";
import { deleteKey, putKey, removeMember, revokeLease, transferLeadership } from "./change.ts";
import { listFolder, readExpiringKey } from "./folders.ts";
import { readNodeOverview } from "./health.ts";
import { listKeys } from "./keys.ts";
import { listLeases } from "./leases.ts";
import { listProcesses } from "./processes.ts";
import { QUEUE_CALLS } from "./queue-calls.ts";
import { breakShownLock, runSchedule } from "./recipe-actions.ts";
import { SCHEDULE_CALLS } from "./schedule-calls.ts";
import { openSession, readSession } from "./session.ts";
import { compactStore, readSpace } from "./space.ts";
import { watchKeys } from "./watch.ts";

/** The calls that need only the store, which both kinds of console serve. */
export const STORE_CALLS: ReadonlyMap<string, Call<StoreContext>> = new Map<
  string,
  Call<StoreContext>
>([
  ["/api/keys", answer("readOnly", listKeys)],
  ["/api/key", answer("readOnly", readExpiringKey)],
  ["/api/folder", answer("readOnly", listFolder)],
  ["/api/space", answer("readOnly", readSpace)],
  ["/api/compact", answer("full", compactStore)],
  ["/api/watch", { kind: "stream", from: "readOnly", open: watchKeys }],
  ["/api/leases", answer("readOnly", listLeases)],
  ["/api/locks", answer("readOnly", (_, { store }) => readLocks(store))],
  ["/api/break-lock", answer("full", breakShownLock)],
  ["/api/schedules", answer("readOnly", (_, { store }) => readScheduleList(store, ""))],
  ...QUEUE_CALLS,
  ...SCHEDULE_CALLS,
  ["/api/run-schedule", answer("full", runSchedule)],
  ["/api/put", answer("full", putKey)],
  ["/api/delete", answer("full", deleteKey)],
  ["/api/revoke-lease", answer("full", revokeLease)],
]);

/** The API of a node's console: one handler per path. */
export function callsOf(overview: Overview): ReadonlyMap<string, Call> {
  return new Map<string, Call>([
    ["/api/session", answer("status", readSession)],
    ["/api/overview", { kind: "stream", from: "status", open: () => (to) => overview.show(to) }],
    ["/api/health", answer("status", (_, context) => readNodeOverview(context, overview))],
    ["/api/login", answer("readOnly", openSession)],
    ...STORE_CALLS,
    ["/api/transfer-leadership", answer("full", transferLeadership)],
    ["/api/remove-member", answer("full", removeMember)],
    ["/api/processes", answer("readOnly", listProcesses)],
  ]);
}
