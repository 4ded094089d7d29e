import type { ProcessesAnswer } from "../api-types.ts";
import type { Fields } from "../http/read-json.ts";
import { INTERNAL_SPAN } from "../store/internal-keys.ts";
import { rangeOf } from "../store/store.ts";
import type { CallContext } from "./call.ts";

/** Lists the processes that share the node's directory, for callers who may see lock holders. */
export async function listProcesses(
  _: Fields,
  { processes, store }: CallContext,
): Promise<ProcessesAnswer> {
  // This read checks the caller's permission.
  await store.query(rangeOf(INTERNAL_SPAN, 0, true));
  return await processes();
}
