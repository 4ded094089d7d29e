import { nodeFileSystem } from "../../../store/storage/node/node-file-system.ts";
import { readSmallFile, replaceSmallFile } from "../../../store/storage/small-file.ts";
import { naming } from "../../../store/storage/storage-errors.ts";
import { type Rescue, rescueDirectory } from "./rescue-directory.ts";

/**
 * Exists while a node is started with a standing order to rescue it. It holds the id of the cluster
 * that the order applies to, and is empty once the order is spent. A rescue changes the cluster id,
 * so no crash can leave the order valid for the new cluster.
 */
const ORDER_NAME = ".force-new-cluster";

/**
 * Rescues a directory unless its previous start had the same order. A flag that stays in a unit
 * file would otherwise split the cluster again at each restart, also on members that join later.
 * Resolves to `undefined` if the order is spent, or the directory has no data yet.
 */
export async function rescueOnce(dataDir: string, hasData: boolean): Promise<Rescue | undefined> {
  const order = await readOrder(dataDir);
  if (order === "") return undefined;
  let rescue: Rescue | undefined;
  if (hasData || order !== undefined) {
    const isWanted = async ({ clusterId }: { readonly clusterId: string }): Promise<boolean> => {
      if (order === undefined) await writeOrder(dataDir, clusterId);
      return order === undefined || order === clusterId;
    };
    rescue = await rescueDirectory(dataDir, { isWanted });
  }
  await writeOrder(dataDir, "");
  return rescue;
}

/** Call after a start without the order, so that the next order takes effect. */
export function forgetRescueOrder(dataDir: string): Promise<void> {
  const path = `${dataDir}/${ORDER_NAME}`;
  return naming("removing", path, async () => {
    if ((await nodeFileSystem.stat(path)) !== undefined) await nodeFileSystem.unlink(path);
  });
}

function readOrder(dataDir: string): Promise<string | undefined> {
  const path = `${dataDir}/${ORDER_NAME}`;
  return naming("reading", path, async () => {
    const status = await nodeFileSystem.stat(path);
    if (status === undefined) return undefined;
    return Buffer.from(await readSmallFile(nodeFileSystem, path, status.bytes)).toString();
  });
}

function writeOrder(dataDir: string, clusterId: string): Promise<void> {
  return naming("writing", `${dataDir}/${ORDER_NAME}`, async () => {
    await nodeFileSystem.mkdir(dataDir);
    await replaceSmallFile(nodeFileSystem, dataDir, ORDER_NAME, Buffer.from(clusterId));
  });
}
