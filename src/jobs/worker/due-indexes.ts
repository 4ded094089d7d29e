import { textOf } from "../../base/text.ts";
import { checkGroups } from "../store/configure.ts";
import type { DueKind, DueValues } from "../store/due-keys.ts";
import { parse } from "../store/job-record.ts";
import { spanOf } from "../store/queue-keys.ts";
import type { QueueStore } from "../store/queue-store.ts";
import { readIndex } from "../store/read-index.ts";
import type { DueIndex } from "./due-chore.ts";

/** Makes due jobs ready. */
export function delayedJobs(store: QueueStore): DueIndex {
  const { keys } = store;
  return {
    prefix: keys.delayed,
    read: (options) => readIndex(store, keys, "delayed", options),
    run: (round) =>
      round.commit("move", async (change) => {
        const { entries } = await round.read();
        const jobs = await Promise.all(entries.map((entry) => change.load(store.idOf(entry))));
        for (const [at, job] of jobs.entries()) {
          const { key } = entries[at]!;
          if (job?.record.key === keys.relative(key))
            change.promote(job, { wokenAt: job.record.waits && job.record.runAt });
          // The job has moved on since the index was read, or someone has deleted its record.
          else change.draft.delete(key);
        }
      }),
  };
}

/** Admits the next jobs of groups whose limits may allow that now. */
export function dueGroups(store: QueueStore): DueIndex {
  return dueIndex(store, "group", (round) =>
    round.commit("move", async (change) => {
      change.mayDefer = true;
      for (const { key, value, modRevision } of (await round.read()).entries) {
        change.draft.require({ key, modRevision });
        change.draft.delete(key);
        const due = parse<DueValues["group"]>(value);
        if (!("group" in due)) return await checkGroups(change, due.from);
        change.group(due.group).advance();
      }
    }),
  );
}

/** Returns one of the indexes under `due/`. */
export function dueIndex(store: QueueStore, kind: DueKind, run: DueIndex["run"]): DueIndex {
  const prefix = store.keys.due(kind);
  const read: DueIndex["read"] = async ({ end = spanOf(prefix).end, limit }) => {
    const { entries, count, revision } = await store.read({ start: prefix, end }, { limit });
    const listed = entries.map(({ key: bytes, value, modRevision }) => {
      const key = textOf(bytes);
      return { key, position: key, isInTwin: false, value, modRevision };
    });
    return { entries: listed, count, revision };
  };
  return { prefix, read, run };
}
