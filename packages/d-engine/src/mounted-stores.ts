import type { ClusterAdmin, RemoteClient } from "@d-engine/client";
import { type AbstractKvClient, connectAdminLike } from "@d-engine/client/internal";
import { MountedStore } from "@d-engine/console/internal";
import { isRemote } from "./check-health.js";
import type { Engine } from "./engine.js";
import type { EngineHandle } from "./engine-handle.js";

/** One per source, so that a handler made for each request neither leaks nor escapes the limits. */
const stores = new WeakMap<object, MountedStore>();

/** Checks `source`, and returns a function that connects the console to it on first use. */
export function lazyStoreOf(call: string, source: Engine | RemoteClient): () => MountedStore {
  const open = isRemote(call, source) ? () => remoteStore(source) : () => engineStore(source);
  return () => {
    const store = stores.get(source) ?? open();
    stores.set(source, store);
    return store;
  };
}

function engineStore(engine: Engine): MountedStore {
  const client = engine.client() as AbstractKvClient;
  const { identity, directoryAccess } = engine as Engine & Pick<EngineHandle, "directoryAccess">;
  const admin = (): ClusterAdmin => engine.admin;
  const store = new MountedStore({ client, admin, identity, directory: directoryAccess });
  if (client.recipeScope?.stopReason !== undefined) store.close();
  client.recipeScope?.onStop(() => store.close());
  // `closed` reports a failure. It stays pending while other handles share the directory.
  void engine.closed.then(() => store.close());
  return store;
}

function remoteStore(client: RemoteClient): MountedStore {
  let opened: ClusterAdmin | undefined;
  const admin = (): ClusterAdmin => {
    opened ??= connectAdminLike(client);
    return opened;
  };
  const store = new MountedStore({ client, admin, identity: undefined, directory: undefined });
  if (client.isClosed) store.close();
  client.onClose(() => {
    store.close();
    void opened?.close();
  });
  return store;
}
