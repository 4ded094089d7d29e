import { EngineError, isEngineError } from "../../base/errors.ts";
import type { ClusterAdmin } from "../../client/api/admin/cluster-admin.ts";
import type { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import type { StoreContext } from "../api/call.ts";
import { type ClientContext, clientCallsOf } from "../api/client-calls.ts";
import { loadPageFiles } from "../assets.ts";
import { Site } from "../site.ts";
import { clientStore } from "../store/client-store.ts";
import { type LockDirectory, readProcesses } from "../store/read-processes.ts";

export interface StoreAccess {
  readonly client: AbstractKvClient;
  readonly admin: () => ClusterAdmin;
  /** `undefined` for a remote cluster, where no one node serves the console. */
  readonly identity: { readonly nodeId: number; readonly clusterId: string } | undefined;
  readonly directory: (LockDirectory & { readonly path: string }) | undefined;
}

/** The state that all handlers of one engine or client share: a client, limits and streams. */
export class MountedStore {
  readonly site: Site<ClientContext>;
  readonly context: StoreContext;
  #isClosed = false;

  constructor({ client, admin, identity, directory }: StoreAccess) {
    const { nodeId = 0, clusterId = "" } = identity ?? {};
    const session = { nodeId, clusterId, ...(directory && { directory: directory.path }) };
    const processes = directory && (() => readProcesses(directory));
    const calls = clientCallsOf({ session: { ...session, mounted: true }, processes });
    this.site = new Site(loadPageFiles(), calls);
    this.context = {
      store: clientStore(client, withoutLogin),
      directory,
      withAdmin: (use) => use(admin()).catch((error) => Promise.reject(withoutLogin(error))),
    };
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Ends the open streams. */
  close(): void {
    this.#isClosed = true;
    this.site.close();
  }
}

/** A 401 would make the browser forget the application's login, which is not what has failed. */
function withoutLogin(error: unknown): unknown {
  if (!isEngineError(error, "UNAUTHENTICATED")) return error;
  const message = `the cluster does not accept the application's credentials: ${error.message}`;
  return new EngineError("PERMISSION_DENIED", message, { cause: error });
}
