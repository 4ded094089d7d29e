import { EngineError } from "../../../base/errors.ts";

/** Throws `DATA_CORRUPTION` for the backup at `path`. */
export function corrupt(path: string, problem: string): never {
  throw new EngineError("DATA_CORRUPTION", `${path} ${problem}; use another backup`);
}
