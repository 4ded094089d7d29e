import type { Answer, ServedCall, ServedStream, UnaryRequest } from "./served-call.ts";

/** Marks a call that another member has forwarded, so that it is not forwarded again. */
export const PASSED_HEADER = "x-d-engine-passed";

/** Forwards calls that only a particular member can serve. */
export interface CallPassing {
  /**
   * Forwards a unary call unchanged and returns the member's response.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE` if the member is unreachable (the call had no
   *   effect), or a `StatusError` with the member's status
   */
  ask(address: string, request: Uint8Array, call: UnaryRequest): Promise<Answer>;
  /** Forwards a streaming call. */
  serve(address: string, call: ServedCall): ServedStream;
  /**
   * Resolves once the member is connected.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE`
   */
  reach?(address: string): Promise<unknown>;
}
