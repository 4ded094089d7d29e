import { EngineError } from "../../base/errors.ts";
import type { Store } from "../store/store.ts";
import type { ConsoleAdmin, StoreContext } from "./call.ts";

/**
 * Returns a context that has no way to change the store or the cluster. The reads are listed one by
 * one, so the compiler asks about every method that is added later.
 */
export function withoutWrites<Context extends StoreContext>(context: Context): Context {
  const reading: StoreContext = {
    store: readingStore(context.store),
    withAdmin: (use) => context.withAdmin((admin) => use(readingAdmin(admin))),
  };
  return { ...context, ...reading };
}

function readingStore(store: Store): Store {
  return {
    consistency: store.consistency,
    query: (query, bytesMax) => store.query(query, bytesMax),
    getMulti: (keys) => store.getMulti(keys),
    watch: (prefix, fromRevision) => store.watch(prefix, fromRevision),
    carry: refuse,
    write: refuse,
  };
}

function readingAdmin(admin: ConsoleAdmin): ConsoleAdmin {
  return {
    status: (options) => admin.status(options),
    space: (options) => admin.space(options),
    listKeys: (options) => admin.listKeys(options),
    describeKey: (key, options) => admin.describeKey(key, options),
    compact: refuse,
    transferLeadership: refuse,
    removeMember: refuse,
  };
}

async function refuse(): Promise<never> {
  throw new EngineError("PERMISSION_DENIED", "this call of the console can only read");
}
