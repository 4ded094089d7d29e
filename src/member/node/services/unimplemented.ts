import { EngineError } from "../../../base/errors.ts";

/** Returns a handler for a method that the protocol defines but this version does not implement. */
export function unimplemented(method: string): () => never {
  return () => {
    throw new EngineError("UNIMPLEMENTED", `${method} is not implemented in this version`);
  };
}
