/** Generates load on one store. SQLite and the host of a `SharedEngine` run in this same process. */
import { answerRequests } from "../asked-process.ts";
import { stride } from "../load/keys.ts";
import type { LoadFigures } from "../load/load.ts";
import { type Operations, openStore } from "./open-store.ts";
import type { PeerRequest } from "./peer-requests.ts";

const fillBatchSize = 1_000;

let keys: readonly string[] = [];
let store: Operations | undefined;

async function run(
  operate: (name: string) => unknown,
  nameOf: (caller: number, count: number) => string,
  { callers, durationMs }: { readonly callers: number; readonly durationMs: number },
): Promise<LoadFigures> {
  let operations = 0;
  const startedMs = performance.now();
  const loop = async (caller: number): Promise<void> => {
    while (performance.now() - startedMs < durationMs) await operate(nameOf(caller, operations++));
  };
  await Promise.all(Array.from({ length: callers }, (_, caller) => loop(caller)));
  return { operations, perSecond: (operations * 1000) / (performance.now() - startedMs) };
}

const nextKey = (_: number, count: number): string => keys[(count * stride) % keys.length]!;
const ownLock = (caller: number): string => `lock${caller}`;
const names = {
  get: nextKey,
  put: nextKey,
  withLock: ownLock,
  redlock: ownLock,
  "one lock": () => "one",
  job: () => "",
};

answerRequests<PeerRequest, LoadFigures | undefined>(async (request) => {
  if (request.kind === "open") {
    store = await openStore(request.target, "v".repeat(request.valueBytes));
    keys = Array.from({ length: request.keys }, (_, n) => `key/${String(n).padStart(6, "0")}`);
    for (let from = 0; from < keys.length; from += fillBatchSize)
      await Promise.all(keys.slice(from, from + fillBatchSize).map(store.put));
    return undefined;
  }
  if (store === undefined) throw new Error("received a load before the store was opened");
  return await run(store[request.operation], names[request.operation], request);
});
