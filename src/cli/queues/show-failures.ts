import type { FailureGroup } from "../../jobs/api/failure-types.ts";
import { counted } from "../../jobs/inspect/reasons.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import { table, timeCell } from "../listings/table.ts";
import { type QueueOptions, withQueue } from "./find-queue.ts";
import { jsonTime, print, queueNotFound } from "./job-output.ts";

export interface ShowFailuresOptions extends QueueOptions {
  readonly limit: number;
}

const NEXT_STEPS =
  'Pass --failure KEY to "queue show", to "queue retry" for failed jobs, or to "queue run" for those backing off.';

export function showFailures(
  name: string,
  options: ShowFailuresOptions,
  io: CliIo,
): Promise<ExitCode> {
  return withQueue(name, options, async ({ jobs, exists }) => {
    if (!exists) return queueNotFound(name, io);
    const report = await jobs.failures({ limit: options.limit });
    const { groups, omittedGroups, scanned, total, isComplete } = report;
    if (options.json) print([JSON.stringify({ ...report, groups: groups.map(jsonGroup) })], io);
    else if (groups.length === 0) print(["found no job that has failed or is backing off"], io);
    else print([...groupTable(groups), "", NEXT_STEPS], io);
    if (omittedGroups > 0)
      io.err(`d-engine: the list leaves out ${counted(omittedGroups, "group")}`);
    if (!isComplete)
      io.err(
        `d-engine: only ${scanned} of ${total} failed and delayed jobs are covered; raise --limit`,
      );
    return EXIT.ok;
  });
}

function groupTable(groups: readonly FailureGroup[]): string[] {
  const rows = groups.map((group) => [
    group.key,
    String(group.failed),
    String(group.backingOff),
    timeCell(group.firstAt),
    timeCell(group.lastAt),
    group.example.id,
    group.step ?? "",
    kindText(group),
  ]);
  return table(["KEY", "FAILED", "BACKING OFF", "FIRST", "LAST", "EXAMPLE", "STEP", "ERROR"], rows);
}

function kindText({ name, code, pattern, cause }: FailureGroup): string {
  return `${name}${code ? ` [${code}]` : ""}: ${pattern}${cause ? `; ${cause}` : ""}`;
}

function jsonGroup(group: FailureGroup): object {
  const { step = null, code = null, cause = null, firstAt, lastAt } = group;
  return { ...group, step, code, cause, firstAt: jsonTime(firstAt), lastAt: jsonTime(lastAt) };
}
