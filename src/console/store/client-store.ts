import type { Watch, WatchEvent } from "@d-engine/client";
import type { AbstractKvClient } from "@d-engine/client/internal";
import { encodeKvWrite, type KvQuery, keyToString, Slab } from "@d-engine/codec";
import type { Change, ChangeSink, ResultOf, Store } from "./store.js";

/** Uses the store through a client, with that client's rights. `explain` may replace an error. */
export function clientStore(
  client: AbstractKvClient,
  explain = (error: unknown): unknown => error,
): Store {
  const fail = (error: unknown): never => {
    throw explain(error);
  };
  return {
    async query<Query extends KvQuery>(query: Query) {
      return (await client.query(query).catch(fail)) as ResultOf<Query>;
    },
    getMulti: (keys) => client.getMulti(keys).catch(fail),
    carry: (command) => client.carry(command).catch(fail),
    write: (command) => client.carry(encodeKvWrite(new Slab(), command)).catch(fail),
    watch: (prefix, fromRevision) => (sink) => {
      const watch = client.watch({ prefix }, { fromRevision, signal: sink.over });
      deliver(watch, sink).catch(
        (error: unknown) => sink.over.aborted || sink.fail(explain(error)),
      );
    },
  };
}

async function deliver(watch: Watch, sink: ChangeSink): Promise<void> {
  for await (const { revision, events } of watch) sink.add(revision, events.map(changeOf));
}

function changeOf(event: WatchEvent): Change {
  const pair = event.kind === "put" ? event.record : undefined;
  const key = event.kind === "put" ? event.record.key : event.key;
  return { revision: event.revision, key: keyToString(key), pair: () => pair };
}
