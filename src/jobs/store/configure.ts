import { isDeepStrictEqual } from "node:util";
import { EngineError, isEngineError } from "../../base/errors.ts";
import { textOf } from "../../base/text.ts";
import { putDue } from "./due-keys.ts";
import { knowsDeadlines } from "./older-workers.ts";
import type { QueueChange } from "./queue-change.ts";
import {
  type ConfigChange,
  changedConfig,
  configOf,
  type QueueConfig,
  type StoredConfig,
  storedConfig,
} from "./queue-config.ts";
import { spanOf } from "./queue-keys.ts";
import type { QueueStore } from "./queue-store.ts";

/** The most groups that one transaction checks after a change of their limits. */
const groupsMax = 100;

/** Changes the settings. Older workers do not look under `due/`, so unless all are newer, it checks the groups too. */
export async function configureQueue(store: QueueStore, settings: ConfigChange): Promise<void> {
  if (!(await store.move((change) => configure(change, settings)))) return;
  try {
    const { entries } = await store.read({ prefix: store.keys.workers });
    if (entries.length > 0 && entries.every(({ value }) => knowsDeadlines(value))) return;
    for (let from: string | undefined = ""; from !== undefined;) {
      const start: string = from;
      from = await store.move((change) => advanceGroups(change, start));
    }
  } catch (error) {
    if (!isEngineError(error)) throw error;
    const what =
      "the settings are stored, but waiting groups may need a worker of 0.6.0 to continue";
    const options = { cause: error, outcome: "unknown" } as const;
    throw new EngineError(error.code, `configure: ${what}: ${error.message}`, options);
  }
}

/** Resolves to whether waiting groups must be checked, which it asks the workers to do. */
export async function configure(change: QueueChange, settings: ConfigChange): Promise<boolean> {
  const [before, after] = await update(change, (config) => changedConfig(config, settings));
  // Only groups that run several jobs look at these keys, and delete them.
  if (after.groupConcurrency === 1 && before.groupConcurrency > 1)
    change.draft.clear(change.store.keys.starting(""));
  const isRaised = after.groupConcurrency > before.groupConcurrency;
  if (!isRaised && isDeepStrictEqual(before.groupRate, after.groupRate)) return false;
  const { count } = await change.store.read(
    { prefix: change.store.keys.standbys },
    { countOnly: true },
  );
  if (count > 0) checkGroupsLater(change, "");
  return count > 0;
}

/** Keeps all jobs of the queue from starting before `time`. */
export async function pauseUntil(change: QueueChange, time: number): Promise<void> {
  await update(change, (config) =>
    time > (config.pausedUntil ?? 0) ? { ...config, pausedUntil: time } : config,
  );
}

/** Keeps workers of 0.5.0 and earlier from claiming jobs before `time`. */
export async function holdOlderWorkers(change: QueueChange, time: number): Promise<void> {
  await update(change, (config) => ({ ...config, olderHeldUntil: time }));
}

/** Lets groups use their new limits, starting at the standby key `from`, and leaves the rest for later. */
export async function checkGroups(change: QueueChange, from: string): Promise<void> {
  const rest = await advanceGroups(change, from);
  if (rest !== undefined) checkGroupsLater(change, rest);
}

/** Resolves to where the remaining groups begin, if there may be any. */
async function advanceGroups(change: QueueChange, from: string): Promise<string | undefined> {
  const { store } = change;
  const { standbys } = store.keys;
  let start = standbys + from;
  for (let count = 0; count < groupsMax; count++) {
    const span = { ...spanOf(standbys), start };
    const [first] = (await store.read(span, { limit: 1, keysOnly: true })).entries;
    if (first === undefined) return undefined;
    const group = decodeURIComponent(textOf(first.key).slice(standbys.length).split("/")[0]!);
    change.group(group).advance();
    start = spanOf(store.keys.standby(group)).end;
  }
  return start.slice(standbys.length);
}

function checkGroupsLater(change: QueueChange, from: string): void {
  const { store, draft } = change;
  putDue(draft, store.keys, "group", { time: store.now(), name: `/${from}`, value: { from } });
}

/** Resolves to the settings before and after the change. */
async function update(
  change: QueueChange,
  changed: (config: QueueConfig) => QueueConfig,
): Promise<[QueueConfig, QueueConfig]> {
  const key = change.store.keys.config;
  const stored = await change.value<StoredConfig>(key);
  const before = configOf(stored);
  const after = changed(before);
  const json = JSON.stringify(storedConfig(after));
  // Programs configure their queues at every start, and each write interrupts the workers.
  if (!isDeepStrictEqual(JSON.parse(json), stored ?? before)) change.draft.put(key, json);
  return [before, after];
}
