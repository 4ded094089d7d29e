import { stat } from "node:fs/promises";
import { EngineError } from "../base/errors.ts";

/** Only a directory's owner may rewrite it: the node could not read files created by root. */
export async function requireOwner(dataDir: string, task: string): Promise<void> {
  const owner = await stat(dataDir).then(
    ({ uid }) => uid,
    () => undefined,
  );
  const user = process.getuid?.();
  if (owner === undefined || user === undefined || owner === user) return;
  const message = `${dataDir} is owned by user ${owner}, not ${user}: run the ${task} as the node's user`;
  throw new EngineError("STORAGE_PERMISSION_DENIED", message);
}
