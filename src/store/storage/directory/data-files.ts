import { naming } from "../storage-errors.ts";
import { DATA_FOLDERS } from "./data-directory.ts";
import type { ExchangeContext } from "./exchange.ts";
import { IDENTITY_NAME } from "./identity-file.ts";

/** Lists the identity, log, snapshot and page files, relative to the data directory. */
export async function dataFiles(context: ExchangeContext): Promise<readonly string[]> {
  const { directory, fileSystem } = context;
  return naming("reading", directory, async () => {
    const paths: string[] = [];
    if ((await fileSystem.stat(`${directory}/${IDENTITY_NAME}`)) !== undefined) {
      paths.push(IDENTITY_NAME);
    }
    for (const part of DATA_FOLDERS) {
      const status = await fileSystem.stat(`${directory}/${part}`);
      if (status === undefined) continue;
      if (status.kind !== "directory") {
        paths.push(part);
        continue;
      }
      const names = await fileSystem.readdir(`${directory}/${part}`);
      paths.push(...[...names].sort().map((name) => `${part}/${name}`));
    }
    return paths;
  });
}

/** Like `dataFiles`, but without temporary files. */
export async function finishedFiles(context: ExchangeContext): Promise<readonly string[]> {
  return (await dataFiles(context)).filter((path) => !path.endsWith(".tmp"));
}
