import { EngineError, isEngineError } from "../../base/errors.ts";
import type { NodeReport } from "../../client/api/admin/cluster-admin.ts";
import type { MemberInfo } from "../../client/api/client-types.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import { systemClock } from "../../client/api/system-clock.ts";
import { outagesOf } from "../../coordination/internal/part-health.ts";
import { settlesWithin } from "../../coordination/internal/waiting.ts";
import { listLocks } from "../../coordination/lock/list-locks.ts";
import { dateMsOf } from "../../coordination/recipe-ports.ts";
import { listSchedules } from "../../coordination/schedule/list-schedules.ts";
import type { LockDirectory } from "../store/read-processes.ts";
import { readClockProblems } from "./clock-problems.ts";
import type { Health, Problem } from "./health-types.ts";
import { measureQueues } from "./measure-queues.ts";
import {
  contentionOf,
  failingProblems,
  lockProblems,
  memberProblems,
  nodeProblems,
  outageProblem,
  queueProblems,
  scheduleProblems,
  sentence,
} from "./problems.ts";
import { readSettingProblems } from "./setting-problems.ts";

export interface HealthSource {
  /** `undefined` if the caller may see no keys. */
  readonly client: EngineClient | undefined;
  /** `undefined` if the caller reports on the nodes itself. */
  readonly status: (() => Promise<NodeReport>) | undefined;
  /** `undefined` if the caller shows the members itself. */
  readonly members?: () => Promise<readonly MemberInfo[]>;
  /** The data directory, if the caller is on the node's machine. */
  readonly directory?: LockDirectory | undefined;
  /** A blocked host responds to nothing, which is just what an overview has to report. */
  readonly timeoutMs: number;
}

/** Checks the node, the queues, the schedules and the locks. A part that fails leaves the others. */
export async function readHealth(source: HealthSource): Promise<Health> {
  const { client, status, directory, timeoutMs } = source;
  const problems: Problem[] = [];
  const unchecked: string[] = [];
  const part = async <Result>(what: string, reading: Promise<Result> | undefined) => {
    try {
      return reading && (await within(timeoutMs, reading));
    } catch (error) {
      if (!isEngineError(error)) throw error;
      if (what === "node")
        problems.push({
          severity: "error",
          area: "node",
          message: sentence(`The node has not reported its status: ${error.message}`),
        });
      else unchecked.push(sentence(`The ${what} were not checked: ${error.message}`));
      return undefined;
    }
  };
  const reported = part("node", status?.());
  const lost = directory && reported.then((node) => readSettingProblems(directory, node));
  const measured = client && measureQueues(client);
  // A failure to list the queues is reported once, as theirs.
  const skew = measured?.then(
    ({ queues }) => readClockProblems(client!, queues),
    () => [],
  );
  const [node, settings, list, schedules, locks, members, clocks] = await Promise.all([
    reported,
    part("settings", lost),
    part("queues", measured),
    part("schedules", client && listSchedules(client)),
    part("locks", client && listLocks(client)),
    part("members", source.members?.()),
    part("clocks", skew),
  ]);
  for (const [what, one] of Object.entries({ queues: list, schedules, locks }))
    if (one?.more) unchecked.push(`There are too many ${what} to check them all.`);
  for (const kind of list?.denied ?? [])
    unchecked.push(`You have no permission to list _coordination/${kind}/.`);
  if (node?.backups !== undefined && node.role !== "leader")
    unchecked.push("The backups were not checked: only the leader knows their state.");
  const queues = list?.queues ?? [];
  const now = dateMsOf(client === undefined ? systemClock : AbstractKvClient.clockOf(client));
  problems.push(
    ...(node === undefined ? [] : nodeProblems(node)),
    ...memberProblems(members ?? []),
    ...(clocks ?? []),
    ...(settings ?? []),
    ...(client === undefined ? [] : outagesOf(client).map(outageProblem)),
    ...(list?.unreadable ?? []).map(({ kind, name, message }): Problem => {
      return { severity: "error", area: kind, name, message: sentence(message) };
    }),
    ...(list?.measured ?? []).flatMap((queue) => failingProblems(queue, now)),
    ...queues.flatMap((queue) => queueProblems(queue, now)),
    ...(schedules?.schedules ?? []).flatMap(scheduleProblems),
    ...(locks?.locks ?? []).flatMap(lockProblems),
  );
  problems.sort((a, b) => Number(b.severity === "error") - Number(a.severity === "error"));
  const contended = (locks?.locks ?? []).filter(({ isStuck }) => !isStuck).flatMap(contentionOf);
  return { problems, contended, unchecked, node, queues };
}

/** @throws EngineError `WAIT_TIMEOUT` if `reading` takes longer than `timeoutMs` */
export async function within<Result>(timeoutMs: number, reading: Promise<Result>): Promise<Result> {
  const settled = Promise.allSettled([reading]).then(() => undefined);
  if (await settlesWithin(systemClock, settled, timeoutMs)) return await reading;
  throw new EngineError("WAIT_TIMEOUT", `the store has not responded within ${timeoutMs} ms`);
}
