/** Runs the clients of one role until stdin closes. */
import { createHistogram } from "node:perf_hooks";
import { setTimeout as pause } from "node:timers/promises";
import { connect, isEngineError, type RemoteClient } from "d-engine/client";
import { type CrowdLine, type CrowdSiteOptions, keyAt } from "./site-options.ts";

const options = JSON.parse(process.argv[2]!) as CrowdSiteOptions;
const nanosPerMilli = 1e6;
const failuresReportedMax = 5;
const latencies = createHistogram();
const failures: string[] = [];
let failed = 0;
let isOver = false;

/** Starts a call every `everyMs`, without waiting for earlier calls. */
async function each(everyMs: number, call: (n: number) => Promise<unknown>): Promise<void> {
  const inFlight = new Set<Promise<void>>();
  const startedMs = performance.now();
  for (let n = 0; !isOver; n++) {
    const dueMs = startedMs + n * everyMs;
    await pause(Math.max(0, dueMs - performance.now()));
    const one = timed(dueMs, () => call(n));
    inFlight.add(one);
    void one.then(() => inFlight.delete(one));
  }
  await Promise.all(inFlight);
}

/** Measures from when the call was due, to avoid coordinated omission. */
async function timed(dueMs: number, call: () => Promise<unknown>): Promise<void> {
  try {
    await call();
    latencies.record(Math.max(1, Math.round((performance.now() - dueMs) * nanosPerMilli)));
  } catch (error) {
    failed += 1;
    if (failures.length < failuresReportedMax) failures.push(String(error));
  }
}

const all = { prefix: "keys/" };
const random = (below: number): number => Math.floor(Math.random() * below);
const someKey = (): string => keyAt(random(options.keys));

function put(client: RemoteClient): Promise<unknown> {
  return each(10, () => client.put(someKey(), `written at ${Date.now()}`));
}

/** Runs ranges, counts and transactions while repeatedly paging through all keys. */
async function read(client: RemoteClient): Promise<void> {
  const calls = [
    () => client.range({ start: someKey() }, { limit: 10 }),
    () => client.range(all, { countOnly: true }),
    () => client.range(all, { limit: 10, order: "descending" }),
    () => {
      const range = { kind: "range", keys: all, limit: 10 } as const;
      return client.txn().then({ kind: "put", key: "other/read", value: "1" }, range).commit();
    },
  ];
  const walk = async () => {
    while (!isOver) {
      await timed(performance.now(), async () => {
        try {
          for await (const _ of client.pages(all, { limit: 1_000 })) {
            if (isOver) return;
            await pause(100);
          }
        } catch (error) {
          // A walk of several minutes may outlast the history of its revision, as documented.
          if (!isEngineError(error, "COMPACTED")) throw error;
        }
      });
    }
  };
  await Promise.all([each(50, (n) => calls[n % calls.length]!()), walk()]);
}

const deletedAtOnce = 5_000;

/** Repeatedly fills a separate prefix and deletes it in one request. */
async function deleteRanges(client: RemoteClient): Promise<void> {
  while (!isOver) {
    for (let from = 0; from < deletedAtOnce && !isOver; from += 100) {
      const puts = Array.from({ length: 100 }, (_, at) => {
        return { kind: "put", key: `other/deleted/${from + at}`, value: "1" } as const;
      });
      await timed(performance.now(), () =>
        client
          .txn()
          .then(...puts)
          .commit(),
      );
      await pause(250);
    }
    await timed(performance.now(), () => client.deleteRange({ prefix: "other/deleted/" }));
  }
}

async function watch(client: RemoteClient): Promise<void> {
  const watches = Array.from({ length: 50 }, (_, at) =>
    client.watch({ prefix: at % 2 === 0 ? "other/" : "keys/00000" }),
  );
  const reading = watches.map((each) =>
    timed(performance.now(), async () => {
      for await (const _ of each) if (isOver) return;
    }),
  );
  while (!isOver) await pause(100);
  await Promise.all(watches.map((each) => each.return?.()));
  await Promise.all(reading);
}

/**
 * Sends many large reads, then signals the parent, which freezes this process before it reads a
 * response.
 */
async function stall(client: RemoteClient): Promise<void> {
  await client.get("none");
  for (let n = 0; n < 500; n++) client.range(all, { limit: 5_000 }).catch(() => undefined);
  await pause(20);
  console.log(JSON.stringify({ role: options.name }));
  while (!isOver) await pause(100);
}

const work = { put, read, delete: deleteRanges, watch, stall: stall };
process.stdin.resume().once("end", () => {
  isOver = true;
});
const client = await connect(options.addresses, { readyTimeoutMs: 60_000 });
await work[options.name](client);
const at = (percentile: number) => latencies.percentile(percentile) / nanosPerMilli;
const line: CrowdLine = {
  role: options.name,
  calls: latencies.count,
  failures,
  failed,
  p50Ms: at(50),
  p99Ms: at(99),
  maxMs: latencies.count === 0 ? 0 : latencies.max / nanosPerMilli,
};
console.log(JSON.stringify(line));
process.exit();
