import type { ConsoleLevel } from "../api-types.js";
import type { Overview } from "../cluster/overview.js";
import type { Call } from "./call.js";
import { deleteKey, putKey, removeMember, revokeLease, transferLeadership } from "./change.js";
import { listKeys, readKey } from "./keys.js";
import { listLeases } from "./leases.js";
import { listLocks } from "./locks.js";
import { listSchedules } from "./schedules.js";
import { openSession, readSession } from "./session.js";
import { watchKeys } from "./watch.js";

/** The console's API: one handler per path. */
export function callsOf(overview: Overview): ReadonlyMap<string, Call> {
  return new Map<string, Call>([
    ["/api/session", answer("status", readSession)],
    ["/api/overview", { kind: "stream", from: "status", open: () => (to) => overview.show(to) }],
    ["/api/login", answer("readOnly", openSession)],
    ["/api/keys", answer("readOnly", listKeys)],
    ["/api/key", answer("readOnly", readKey)],
    ["/api/watch", { kind: "stream", from: "readOnly", open: watchKeys }],
    ["/api/leases", answer("readOnly", listLeases)],
    ["/api/locks", answer("readOnly", listLocks)],
    ["/api/schedules", answer("readOnly", listSchedules)],
    ["/api/put", answer("full", putKey)],
    ["/api/delete", answer("full", deleteKey)],
    ["/api/revoke-lease", answer("full", revokeLease)],
    ["/api/transfer-leadership", answer("full", transferLeadership)],
    ["/api/remove-member", answer("full", removeMember)],
  ]);
}

function answer(from: ConsoleLevel, run: Extract<Call, { readonly kind: "answer" }>["run"]): Call {
  return { kind: "answer", from, run };
}
