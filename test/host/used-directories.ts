import type { EmbeddedEngine, EngineConfig } from "../../src/host/embedded-engine.ts";
import { freePort } from "../../tools/harness/index.ts";
import { engineIn, readyEngine, temporaryDirectory } from "./engine-in.ts";

export async function freeAddress(): Promise<string> {
  return `127.0.0.1:${await freePort()}`;
}

/** Returns a directory that an engine has opened, used and closed. */
export async function usedDirectory(
  use?: (engine: EmbeddedEngine) => Promise<unknown>,
  settings: Partial<EngineConfig> = {},
): Promise<string> {
  const directory = temporaryDirectory();
  await using engine = await engineIn(directory, settings);
  await use?.(engine);
  return directory;
}

/** Starts a node in which `order` is `paid`, and returns the settings with which node 2 joins it. */
export async function clusterToJoin() {
  const join = await freeAddress();
  const first = await readyEngine({ listen: join });
  await first.client().put("order", "paid");
  return { first, joining: { nodeId: 2, listen: await freeAddress(), join } };
}
