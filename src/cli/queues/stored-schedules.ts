import { EngineError } from "../../base/errors.ts";
import { shellWord } from "../../base/shell-word.ts";
import { type Queue, queue } from "../../jobs/api/queue.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import { table } from "../listings/table.ts";
import { printJsonPages } from "../print-pages.ts";
import type { RemoteOptions } from "../remote-options.ts";
import { commandFor } from "../space/space-output.ts";
import { withQueue } from "./find-queue.ts";
import { notFound, print, queueNotFound } from "./job-output.ts";
import { jsonSchedule, SCHEDULE_TITLES, scheduleLines, scheduleRow } from "./schedule-output.ts";

export interface SchedulesOptions extends RemoteOptions {
  readonly limit: number;
  readonly after?: string;
}

/** The name of a queue, and the id of one of its schedules. */
type ScheduleRef = Readonly<Record<"name" | "id", string>>;

const pageSchedulesMax = 1_000;

const CHANGES = {
  pause: { method: "pauseSchedule", done: "paused", json: { paused: true } },
  resume: { method: "resumeSchedule", done: "resumed", json: { paused: false } },
  remove: { method: "removeSchedule", done: "removed", json: { removed: 1 } },
} as const;

export function listSchedules(
  name: string,
  options: SchedulesOptions,
  io: CliIo,
): Promise<ExitCode> {
  return withOwnQueue(name, options, io, async (jobs) => {
    let next = options.after;
    // The data of all schedules may not fit in memory.
    const pages = async function* () {
      let left = options.limit;
      do {
        const limit = Math.min(left, pageSchedulesMax);
        const page = await jobs.schedules({ limit, ...(next !== undefined && { after: next }) });
        [next, left] = [page.next, left - page.schedules.length];
        yield { entries: page.schedules };
      } while (next !== undefined && left > 0);
    };
    if (options.json) {
      const tail = () => ({ more: next !== undefined, next: next ?? null });
      const shape = { list: "schedules", head: () => ({ name }), entry: jsonSchedule, tail };
      await printJsonPages(pages(), shape, io);
    } else {
      const rows: string[][] = [];
      for await (const { entries } of pages()) rows.push(...entries.map(scheduleRow));
      const none = `queue ${JSON.stringify(name)} has no ${options.after ? "further " : ""}stored schedules`;
      print(rows.length === 0 ? [none] : table(SCHEDULE_TITLES, rows), io);
    }
    if (next !== undefined && !io.ended.aborted) {
      const advice = `raise --limit, or continue with --after ${shellWord(next)}`;
      io.err(`d-engine: there are more schedules; ${advice}`);
    }
    return EXIT.ok;
  });
}

export function showSchedule(
  { name, id }: ScheduleRef,
  options: RemoteOptions,
  io: CliIo,
): Promise<ExitCode> {
  return withOwnQueue(name, options, io, async (jobs) => {
    const found = await jobs.getSchedule(id);
    if (found === undefined) return notFound(name, `schedule ${JSON.stringify(id)}`, io);
    print(options.json ? [JSON.stringify(jsonSchedule(found))] : scheduleLines(found), io);
    return EXIT.ok;
  });
}

export function changeSchedule(
  verb: keyof typeof CHANGES,
  { name, id }: ScheduleRef,
  options: RemoteOptions,
  io: CliIo,
): Promise<ExitCode> {
  const { method, done, json } = CHANGES[verb];
  const schedule = `schedule ${JSON.stringify(id)}`;
  return withOwnQueue(name, options, io, async (jobs) => {
    if (!(await jobs[method](id))) return notFound(name, schedule, io);
    print([options.json ? JSON.stringify(json) : `${done} ${schedule}`], io);
    return EXIT.ok;
  });
}

/** Runs `use` with an existing queue of `d-engine/jobs`. If anything is not found, it names the other kind of schedule. */
function withOwnQueue(
  name: string,
  options: RemoteOptions,
  io: CliIo,
  use: (jobs: Queue) => Promise<ExitCode>,
): Promise<ExitCode> {
  return withQueue(name, options, async ({ client, ref, exists }) => {
    if (ref.kind !== "jobs") {
      const message = "a queue of BullMQ has no stored schedules; call getJobSchedulers in BullMQ";
      throw new EngineError("INVALID_REQUEST", message);
    }
    const code = exists ? await use(queue(client, name)) : queueNotFound(name, io);
    if (code === EXIT.negative)
      io.err(
        `d-engine: for a schedule of d-engine/coordination, see ${commandFor("schedules", options)}`,
      );
    return code;
  });
}
