import type { Answer, ServeUnary, UnaryRequest } from "@d-engine/node";

/**
 * What `serve` answers or throws, as a promise: its own, if it returns one. An `async` function would make
 * another one for every request.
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
