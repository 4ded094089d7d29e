/*
 * The keys of a queue refer to each other, and workers change them. Merging old ones into a queue that has
 * moved on would give a job two states. So a queue is imported only where it has no jobs, and each key
 * that a worker may have seen is written only once. The queue's `IMPORT_MARK` records the export and the
 * last such key, in the same transaction, and a repeated import continues from there.
 *
 * A queue is the unit, so an export whose prefix has cut it is refused.
 *
 * Stored schedules do not refer to each other, so each is overwritten or kept like an ordinary key.
 */
import { unescape as unescapeName } from "node:querystring";
import { isEngineError } from "../../base/errors.ts";
import type { CallOptions } from "../../client/api/client-types.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import type { TxnStep } from "../../client/api/kv/txn-steps.ts";
import {
  groupCheck,
  ImportedJobs,
  nextTimeOf,
  type QueuePair,
} from "../../jobs/store/imported-jobs.ts";
import {
  convertBullmq,
  folderOf,
  IMPORT_MARK,
  isSchedule,
  type QueueFolder,
  type QueueKey,
  queueKeyOf,
  STAGE,
} from "./queue-layout.ts";
import { type NumberedLine, refusalOf } from "./read-lines.ts";

/** A key to write. */
export interface Write extends NumberedLine {
  /** Set for a key of a queue. It describes the key as the file has it. */
  readonly part?: QueueKey;
  /** Set for a key that a queue needs even if existing keys are kept. */
  readonly replaces?: boolean;
  /** The puts that take effect if and when this one does. */
  readonly companions?: readonly TxnStep[];
}

interface ImportedQueue {
  readonly exportId: string;
  /** The position up to which its keys are skipped. */
  readonly after: string;
  /** Whether the lines so far have a job that waits behind another of its group. */
  hasStandby: boolean;
  /** The first line of each folder that needs, or is needed by, another. */
  readonly first: { [Folder in QueueFolder]?: { line: NumberedLine; part: QueueKey } };
}

interface Setup {
  readonly client: EngineClient;
  readonly name: string;
  readonly keepExisting: boolean;
  readonly bounds: CallOptions;
}

/** Decides which keys of queues an import writes, and in what form. */
export class QueueImports {
  /** The names of the queues that were left alone because they have other jobs. */
  readonly kept: string[] = [];
  readonly #setup: Setup;
  readonly #jobs = new ImportedJobs();
  readonly #queues = new Map<string, ImportedQueue>();

  constructor(setup: Setup) {
    this.#setup = setup;
  }

  /**
   * Returns what to write for a line, or `undefined` if the store's key must stay as it is.
   *
   * @throws EngineError `INVALID_REQUEST`
   */
  async admit(line: NumberedLine): Promise<Write | undefined> {
    const part = queueKeyOf(line.key);
    if (part === undefined) return line;
    const { exportId } = line;
    if (exportId === undefined)
      this.#refuse(
        line,
        part,
        "but is not part of a whole export; keep the export's first and last line, or remove the keys of queues",
      );
    let known = this.#queues.get(part.queue);
    if (known === undefined) {
      known = { exportId, after: await this.#startOf(line, part), hasStandby: false, first: {} };
      this.#queues.set(part.queue, known);
    }
    if (known.exportId !== exportId)
      this.#refuse(line, part, "which an earlier export in this file has too; remove one of them");
    const { key, value, derived } = this.#converted(line, part);
    const folder = folderOf(part);
    if (folder !== undefined) known.first[folder] ??= { line: { ...line, value: noValue }, part };
    if (folder === "index" && !known.first.job) this.#refuse(line, part, lacking("its jobs"));
    if (folder === "schedule" && !known.first.template)
      this.#refuse(line, part, lacking("the data of its schedules"));
    known.hasStandby ||= part.rest.startsWith("open/standby/");
    if (positionOf(part) <= known.after) return undefined;
    const replaces = part.stage === STAGE.wake || (part.isBullmq && part.rest === "last-id");
    // A worker may have ended a group's job before the next one arrived, and nothing else would admit that.
    if (known.hasStandby && part.rest === "live/wake") derived.push(...groupCheck());
    const companions = derived.map(
      (one): TxnStep => ({ kind: "put", key: bytesOf(part.queue + one.key), value: one.value }),
    );
    return { ...line, key: part.queue + key, value, part, replaces, companions };
  }

  /** Call it after the last line. @throws EngineError `INVALID_REQUEST` if the input has only a part of a queue */
  finish(): void {
    for (const { first } of this.#queues.values()) {
      const { job, index, template, schedule } = first;
      if (job && !index) this.#refuse(job.line, job.part, lacking("the states of its jobs"));
      if (template && !schedule)
        this.#refuse(template.line, template.part, lacking("its schedules"));
    }
  }

  async #startOf(line: NumberedLine, part: QueueKey): Promise<string> {
    const { client, keepExisting } = this.#setup;
    const read = { ...this.#setup.bounds, consistency: "linearizable" } as const;
    const mark = await client.getString(bytesOf(part.queue + IMPORT_MARK), read);
    const own = `${line.exportId}\n`;
    if (mark?.startsWith(own)) return mark.slice(own.length);
    const { count } = await client.range(
      { prefix: bytesOf(`${part.queue}job/`) },
      { ...read, countOnly: true },
    );
    if (count === 0) return "";
    if (!keepExisting)
      this.#refuse(
        line,
        part,
        `which already has jobs in this store (${count}); queues cannot be merged, so remove those jobs, or use --keep-existing (keepExisting) to skip the queue`,
      );
    this.kept.push(nameOf(part));
    return afterAll;
  }

  #converted(line: NumberedLine, part: QueueKey): QueuePair & { derived: QueuePair[] } {
    const { queue, rest, isBullmq } = part;
    try {
      const pair = isBullmq
        ? convertBullmq(rest, line.value)
        : this.#jobs.convert(queue, { key: rest, value: line.value });
      const nextTime = isSchedule(part) ? nextTimeOf(pair) : undefined;
      return { ...pair, derived: nextTime === undefined ? [] : [nextTime] };
    } catch (error) {
      const isMalformed = error instanceof SyntaxError || error instanceof TypeError;
      if (!isMalformed && !isEngineError(error, "INVALID_RESPONSE")) throw error;
      return this.#refuse(line, part, "but its value is damaged; export the queue again");
    }
  }

  #refuse(line: NumberedLine, part: QueueKey, problem: string): never {
    const queue = JSON.stringify(nameOf(part));
    throw refusalOf(this.#setup.name, line.number, `belongs to the queue ${queue}, ${problem}`);
  }
}

/** Returns the puts that record `writes` in the marks of their queues. */
export function markSteps(writes: readonly Write[]): TxnStep[] {
  const marks = new Map<string, string>();
  for (const { part, exportId } of writes) {
    if (part === undefined) continue;
    // No worker sees a job before the next stage, so a repeated import may write this stage again.
    marks.set(part.queue, `${exportId}\n${part.stage === STAGE.data ? "" : positionOf(part)}`);
  }
  return Array.from(marks, ([queue, value]) => ({
    kind: "put",
    key: bytesOf(queue + IMPORT_MARK),
    value,
  }));
}

/** Returns the deletes of the next times of the store's schedules that `writes` overwrite. */
export async function outdatedTimeSteps(
  { client, keepExisting, bounds }: Setup,
  writes: readonly Write[],
): Promise<TxnStep[]> {
  const schedules = keepExisting ? [] : writes.filter(({ part }) => part && isSchedule(part));
  if (schedules.length === 0) return [];
  const stored = await client.getMulti(
    schedules.map(({ key }) => bytesOf(key)),
    { ...bounds, consistency: "linearizable" },
  );
  return schedules.flatMap(({ part, value }, at): TxnStep[] => {
    const { queue, rest: key } = part!;
    const old = stored[at] && nextTimeOf({ key, value: stored[at] });
    if (old === undefined || old.key === nextTimeOf({ key, value })?.key) return [];
    return [{ kind: "delete", keys: bytesOf(queue + old.key) }];
  });
}

/** Grows from line to line within a queue, except in a journal. */
function positionOf({ stage, rest }: QueueKey): string {
  return `${stage} ${rest}`;
}

const afterAll = "~";
const noValue = new Uint8Array(0);

function lacking(what: string): string {
  return `but the input lacks ${what}; export all keys of the queue`;
}

function nameOf({ name }: QueueKey): string {
  return unescapeName(name);
}

export function bytesOf(key: string): Buffer {
  return Buffer.from(key, "latin1");
}
