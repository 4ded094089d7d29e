import type { ProcessesAnswer, SessionAnswer } from "../api-types.ts";
import { answer, type Call, type StoreContext } from "./call.ts";
import { STORE_CALLS } from "./calls.ts";
import { readOverview } from "./health.ts";

/** The context of a call to a console that uses the store through a client. */
export interface ClientContext extends StoreContext {
  /** This caller's access. Only `/api/session` and calls that change something can rely on it. */
  readonly level: "readOnly" | "full";
}

export interface ClientCallsSetup {
  readonly session: Pick<SessionAnswer, "nodeId" | "clusterId" | "directory" | "mounted">;
  /** Lists the host and its guests. `undefined` if the store is remote or in memory. */
  readonly processes: (() => Promise<ProcessesAnswer>) | undefined;
}

/** The API of the consoles that are not a node's own: `d-engine console` and `consoleHandler`. */
export function clientCallsOf({
  session,
  processes,
}: ClientCallsSetup): ReadonlyMap<string, Call<ClientContext>> {
  const readSession = async (_: unknown, { level }: ClientContext): Promise<SessionAnswer> => {
    return { level, ...session, asksForUsers: false, user: null, closed: null };
  };
  const calls = new Map<string, Call<ClientContext>>([
    ["/api/session", answer("status", readSession)],
    // This stream stays idle. Its end tells the page that the console has stopped.
    ["/api/overview", { kind: "stream", from: "status", open: () => (to) => to.send("open", {}) }],
    ["/api/health", answer("readOnly", (_, context) => readOverview(context))],
    ...STORE_CALLS,
  ]);
  if (processes !== undefined) calls.set("/api/processes", answer("readOnly", processes));
  return calls;
}
