import { EmbeddedEngine } from "../host/embedded-engine.ts";
import type { Engine } from "../host/engine.ts";

/**
 * Starts the engine that a build gets in place of the real one. The real one could make the build
 * the host of a running application, convert its data, or join a cluster.
 *
 * Calls work, so that a module can set up a map or a queue while it loads. The first one warns.
 */
export async function startBuildEngine(): Promise<Engine> {
  const engine = await EmbeddedEngine.startInMemory();
  const newClient = engine.client.bind(engine);
  let hasWarned = false;
  engine.client = () => {
    const client = newClient();
    // Every call of a client begins with this check.
    const checkOpen = Reflect.get(client, "checkOpen") as () => void;
    Reflect.set(client, "checkOpen", () => {
      if (!hasWarned) warnOfUse();
      hasWarned = true;
      checkOpen.call(client);
    });
    return client;
  };
  return engine;
}

function warnOfUse(): void {
  process.emitWarning(
    "the build has used the store, but a build gets an empty one, and its writes are discarded. " +
      'Do not prerender pages that show stored data (in Next.js, call "await connection()" first), ' +
      "and move startup work into runInBackground",
    { code: "D_ENGINE_BUILD" },
  );
}
