import type { ProcessesAnswer } from "../api-types.js";
import type { Fields } from "../http/read-json.js";
import { INTERNAL_SPAN } from "../store/internal-keys.js";
import { rangeOf } from "../store/store.js";
import type { CallContext } from "./call.js";

/** Lists the processes that share the node's directory, for callers who may see lock holders. */
export async function listProcesses(
  _: Fields,
  { processes, store }: CallContext,
): Promise<ProcessesAnswer> {
  // This read checks the caller's permission.
  await store.query(rangeOf(INTERNAL_SPAN, 0, true));
  return await processes();
}
