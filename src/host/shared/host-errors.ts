import { EngineError, type EngineErrorCode } from "../../base/errors.ts";
import { assertNever } from "../../base/invariant.ts";
import { thisPlatform } from "../../platform/this-platform.ts";

/** A process, as messages name it. */
export interface NamedProcess {
  readonly pid: number;
  readonly program: string;
}

/** A process's knowledge of the host of its directory. */
export type HostState =
  /** `host` is `undefined` if it keeps no holder record. */
  | { readonly kind: "present"; readonly host: NamedProcess | undefined }
  /** The host responds, but its node is a member that knows of no leader. */
  | { readonly kind: "leaderless" }
  | { readonly kind: "takingOver"; readonly successor: NamedProcess }
  /** `failure` says why this process could not take over. */
  | {
      readonly kind: "absent";
      readonly last?: NamedProcess | undefined;
      readonly failure?: unknown;
    };

/** Errors that may mean that no response arrived. */
const timeoutCodes: ReadonlySet<EngineErrorCode> = new Set<EngineErrorCode>([
  "CONNECTION_TIMEOUT",
  "CLUSTER_UNAVAILABLE",
  "OUTCOME_UNKNOWN",
]);

/**
 * Rewrites an error of the network client, which knows only the `endpoint` of the socket, in terms
 * of processes and `dataDir`. Keeps the error's outcome, and leaves other errors alone.
 */
export function explainHost(
  error: EngineError,
  { dataDir, endpoint }: { readonly dataDir: string; readonly endpoint: string },
  state: HostState,
): EngineError {
  const { code, message, outcome, leader, retryAfterMs, oldestRevision } = error;
  const [, afterEndpoint] = message.split(endpoint, 2);
  if (afterEndpoint === undefined && state.kind === "leaderless" && code === "CONNECTION_TIMEOUT") {
    const why = `${describeSilence(dataDir, state)} (${message})`;
    return new EngineError("CLUSTER_UNAVAILABLE", why, { cause: error, outcome });
  }
  if (afterEndpoint === undefined && !message.startsWith("the store did not respond")) return error;
  const host = state.kind === "present" && state.host ? `, ${nameOf(state.host)}` : "";
  const detail = message.replaceAll(endpoint, () => `the host of ${dataDir}${host}`);
  const cause = new EngineError(code, detail, { outcome, leader, retryAfterMs, oldestRevision });
  // A denied connection is not silence, and neither is a gRPC status other than a timeout.
  const isResponse = /^: (?!DEADLINE_EXCEEDED)[A-Z_]+: |EACCES|EPERM/.test(afterEndpoint ?? "");
  const hasHost = state.kind === "present" || state.kind === "leaderless";
  if (!timeoutCodes.has(code) || (isResponse && hasHost)) return cause;
  const effect = outcome === "unknown" ? "; the write may or may not have taken effect" : "";
  const isOutage = state.kind === "leaderless" && outcome === "rejected";
  const reported = isOutage ? "CLUSTER_UNAVAILABLE" : code;
  return new EngineError(reported, describeSilence(dataDir, state) + effect, { cause, outcome });
}

/** Says why no host responds, and what to do. */
export function describeSilence(dataDir: string, state: HostState): string {
  const advice = `if it is suspended, ${thisPlatform().stalledAdvice}; if it is busy, allow more time`;
  switch (state.kind) {
    case "present":
      return `${nameOf(state.host)} has ${dataDir} open but did not respond in time: ${advice}`;
    case "leaderless":
      return `the member in ${dataDir} cannot reach a majority of its cluster: check the network and the other machines`;
    case "takingOver":
      return `${nameOf(state.successor)} is taking over ${dataDir} but is not ready: ${advice}`;
    case "absent": {
      const { last, failure } = state;
      const former = last === undefined ? "" : `, now that ${nameOf(last)} has left`;
      const next =
        failure instanceof Error
          ? `this process cannot take over: ${failure.message}`
          : "start a process that may host it";
      return `no process has ${dataDir} open${former}; ${next}`;
    }
    default:
      return assertNever(state);
  }
}

export function nameOf(process: NamedProcess | undefined): string {
  return process === undefined ? "another process" : `process ${process.pid} (${process.program})`;
}
