import type { ClusterAdmin } from "../client/api/admin/cluster-admin.ts";
import type { AbstractKvClient } from "../client/api/kv/abstract-kv-client.ts";
import { connectAdminLike } from "../client/remote/admin/remote-admin.ts";
import type { RemoteClient } from "../client/remote/remote-client.ts";
import { MountedStore } from "../console/mounted/mounted-store.ts";
import { isPromised } from "../coordination/promised/start-gate.ts";
import type { Engine } from "./engine.ts";
import type { EngineHandle } from "./engine-handle.ts";
import { isRemote, sourceGate } from "./store-source.ts";

/** How long a request waits for an engine that is still starting. */
const startMsMax = 30_000;

/** One per source, so that a handler made for each request neither leaks nor escapes the limits. */
const stores = new WeakMap<object, MountedStore>();

/** Checks `source`, and returns a function that connects the console to it on first use. */
export function lazyStoreOf(
  call: string,
  source: Engine | RemoteClient | PromiseLike<Engine | RemoteClient>,
): () => MountedStore | Promise<MountedStore> {
  if (isPromised(source)) {
    const gate = sourceGate(source);
    const storeOf = (given: Engine | RemoteClient) => lazyStoreOf(call, given)();
    return () =>
      gate.value === undefined
        ? gate.call({ timeoutMs: startMsMax }, storeOf)
        : storeOf(gate.value);
  }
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
