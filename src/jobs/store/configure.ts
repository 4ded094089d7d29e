import { isDeepStrictEqual } from "node:util";
import { textOf } from "../../base/text.ts";
import { putDue } from "./due-keys.ts";
import type { QueueChange } from "./queue-change.ts";
import {
  type ConfigChange,
  changedConfig,
  configOf,
  type QueueConfig,
  type StoredConfig,
} from "./queue-config.ts";
import { spanOf } from "./queue-keys.ts";
import type { QueueStore } from "./queue-store.ts";

/** The most groups that one transaction checks after a change of their limits. */
const groupsMax = 100;

/** Changes the settings in a transaction of their own. */
export async function configureQueue(store: QueueStore, settings: ConfigChange): Promise<void> {
  await store.move((change) => configure(change, settings));
}

/** Changes the settings, and asks the workers to check the waiting groups if their limits have changed. */
export async function configure(change: QueueChange, settings: ConfigChange): Promise<void> {
  const [before, after] = await update(change, (config) => changedConfig(config, settings));
  // Only groups that run several jobs look at these keys, and delete them.
  if (after.groupConcurrency === 1 && before.groupConcurrency > 1)
    change.draft.clear(change.store.keys.starting(""));
  const isRaised = after.groupConcurrency > before.groupConcurrency;
  if (!isRaised && isDeepStrictEqual(before.groupRate, after.groupRate)) return;
  const { count } = await change.store.read(
    { prefix: change.store.keys.standbys },
    { countOnly: true },
  );
  if (count > 0) checkGroupsLater(change, "");
}

/** Keeps all jobs of the queue from starting before `time`. */
export async function pauseUntil(change: QueueChange, time: number): Promise<void> {
  await update(change, (config) =>
    time > (config.pausedUntil ?? 0) ? { ...config, pausedUntil: time } : config,
  );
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
  const json = JSON.stringify(after);
  // Programs configure their queues at every start, and each write interrupts the workers.
  if (!isDeepStrictEqual(JSON.parse(json), stored ?? before)) change.draft.put(key, json);
  return [before, after];
}
