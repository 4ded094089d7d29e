import { join } from "node:path";
import { runTool } from "./run-tool.ts";

/** Packs the built checkout at `root` into `folder`, and returns the archive's path. */
export async function packRoot(root: string, folder: string): Promise<string> {
  const args = ["pack", "--silent", "--ignore-scripts", "--pack-destination", folder];
  return join(folder, (await runTool("npm", args, { cwd: root })).trim());
}
