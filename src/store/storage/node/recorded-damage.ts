import { crc32 } from "node:zlib";
import type { PageSource } from "../../../raft/ports/page-store.ts";
import { PAGES_NAME } from "../directory/data-directory.ts";
import { readIdentity } from "../directory/identity-file.ts";
import { readMarks } from "../directory/start-file.ts";
import { PageReader } from "../pages/page-reader.ts";
import { nodeFileSystem as fileSystem } from "./node-file-system.ts";

/** Calls `use` if a node has recorded damage in `directory`. Neither locks nor changes it. */
export async function withRecordedDamage<T>(
  directory: string,
  use: (encoded: string, pages: PageSource) => T,
): Promise<T | undefined> {
  const identity = await readIdentity(fileSystem, directory);
  const context = { directory, fileSystem, beganAlone: true, onNotice: () => undefined };
  const marks = identity && (await readMarks({ ...context, instanceId: identity.instanceId }));
  if (marks?.damage === undefined) return undefined;
  const reader = new PageReader({
    ...context,
    directory: `${directory}/${PAGES_NAME}`,
    syncBytes: 0,
  });
  const read: PageSource["read"] = (file, offset, target) => {
    reader.read(file, offset, target);
    return true;
  };
  try {
    return use(marks.damage, { crc32, read, pathOf: (file) => reader.pathOf(file) });
  } finally {
    reader.close();
  }
}
