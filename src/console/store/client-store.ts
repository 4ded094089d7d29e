import type { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import type { Watch, WatchEvent } from "../../client/api/watch-types.ts";
import { keyToString } from "../../wire/codec/key-string.ts";
import type { KvQuery } from "../../wire/codec/kv-command.ts";
import { Slab } from "../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../wire/codec/write-marks.ts";
import type { Change, ChangeSink, ResultOf, Store } from "./store.ts";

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
