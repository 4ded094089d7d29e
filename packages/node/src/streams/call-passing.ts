import type { Answer, ServedCall, ServedStream, UnaryRequest } from "./served-call.js";

/** A call came from another member, which could not serve it: it is not to be passed on again. */
export const PASSED_HEADER = "x-d-engine-passed";

/** The way to other members, for calls that only one of them can serve. */
export interface CallPassing {
  /**
   * Has a member answer a call, as its client made it.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE` if it was not reached, so that nothing was done; StatusError
   *   as it answers
   */
  ask(address: string, request: Uint8Array, call: UnaryRequest): Promise<Answer>;
  /** The same for a call in which messages go on. */
  serve(address: string, call: ServedCall): ServedStream;
  /**
   * Resolves when there is a connection to the member.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE`
   */
  reach?(address: string): Promise<unknown>;
}
