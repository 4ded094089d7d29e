import type { Answer, ServeUnary, UnaryRequest } from "../member/node/streams/served-call.ts";

/**
 * Calls `serve` and returns its result or error as a promise. Reuses a returned promise; an `async`
 * function would allocate another one per request.
 */
export function promised(
  serve: ServeUnary,
  request: Uint8Array,
  call: UnaryRequest,
): Promise<Answer> {
  try {
    return Promise.resolve(serve(request, call));
  } catch (error) {
    return Promise.reject(error);
  }
}
