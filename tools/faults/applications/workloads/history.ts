import type { EngineClient, WatchEvent } from "d-engine";

/** A change of a key. A deletion has no value. */
export interface Change {
  readonly revision: number;
  readonly key: string;
  readonly value: string | undefined;
}

const decoder = new TextDecoder();

export function changeOf(event: WatchEvent): Change {
  const { revision } = event;
  if (event.kind === "delete")
    return { revision, key: decoder.decode(event.key), value: undefined };
  const { key, value } = event.record;
  return { revision, key: decoder.decode(key), value: decoder.decode(value) };
}

/** Reads every change since the store was created. */
export async function readHistory(client: EngineClient): Promise<Change[]> {
  const { revision: last } = await client.put("end", "");
  const history: Change[] = [];
  for await (const { revision, events } of client.watch({ prefix: "" }, { fromRevision: 1 })) {
    for (const event of events) history.push(changeOf(event));
    if (revision >= last) break;
  }
  return history;
}
