import { isEngineError } from "../../base/errors.ts";
import { shellWord } from "../../base/shell-word.ts";
import type { NodeReport } from "../../client/api/admin/cluster-admin.ts";
import { connectLazily } from "../../client/remote/connect.ts";
import type { Health, Problem } from "../../console/health/health-types.ts";
import { storeProblems } from "../../console/health/problems.ts";
import { readHealth } from "../../console/health/read-health.ts";
import { readSettingProblems } from "../../console/health/setting-problems.ts";
import { visibleLine } from "../printable.ts";
import type { RemoteOptions } from "../remote-options.ts";
import { commandFor, labeled } from "../space/space-output.ts";
import { leaderReport } from "./backup-status.ts";
import type { DirectoryHost } from "./directory-host.ts";
import type { AskedNodes } from "./space-status.ts";

/** `status` must respond quickly, even if the leader cannot be reached from here. */
const timeoutMsMax = 3_000;
const locksShown = 5;

/** Returns the part of `d-engine status` that names failing queues, missed schedules and stuck locks. */
export async function problemStatus(
  options: RemoteOptions & { readonly host?: DirectoryHost },
  asked: AskedNodes,
): Promise<{ readonly lines: readonly string[]; readonly json: object }> {
  const leader = leaderReport(asked.reports);
  if (leader === undefined) return { lines: [], json: {} };
  const health = await checkStore(options, leader, asked);
  const { contended, unchecked } = health;
  const settings = options.host ? await readSettingProblems(options.host.directory, leader) : [];
  const problems = [...storeProblems(leader), ...settings, ...health.problems];
  const lines = [
    ...problems.flatMap((problem) => problemLines(problem, options)),
    ...unchecked.map((text) => labeled("unchecked", visibleLine(text))),
  ];
  const waits = contended
    .slice(0, locksShown)
    .map(({ name, message }) => labeled("lock", visibleLine(`"${name}": ${message}`)));
  const fine = labeled("problems", "none in queues, schedules and locks");
  return {
    lines: [...(lines.length > 0 ? lines : [fine]), ...waits],
    json: { problems, contended, unchecked },
  };
}

async function checkStore(
  options: RemoteOptions,
  { authEnabled }: NodeReport,
  { answered, connection, credentials: read }: AskedNodes,
): Promise<Pick<Health, "problems" | "contended" | "unchecked">> {
  const skipped = (why: string) => ({
    problems: [],
    contended: [],
    unchecked: [`Queues, schedules and locks were not checked: ${why}.`],
  });
  try {
    const credentials = authEnabled ? await read() : {};
    if (authEnabled && Object.keys(credentials).length === 0)
      return skipped("that takes --user or --token-file");
    const timeoutMs = Math.min(options.timeout, timeoutMsMax);
    await using client = connectLazily(answered, { ...connection, ...credentials, timeoutMs });
    return await readHealth({ client, status: undefined, timeoutMs });
  } catch (error) {
    if (isEngineError(error)) return skipped(error.message);
    throw error;
  }
}

function problemLines({ area, name, message }: Problem, options: RemoteOptions): string[] {
  const isQueue = area === "jobs" || area === "bullmq";
  const subject = name === undefined ? area : `${isQueue ? "queue" : area} "${name}"`;
  const word = shellWord(name ?? "");
  const commands: Partial<Record<Problem["area"], string>> = {
    jobs: `queue show ${word}`,
    bullmq: `queue show ${word} --bullmq`,
    schedule: `schedules ${word}`,
    lock: `locks ${word}`,
    store: "space",
  };
  const command = commands[area];
  return [
    labeled("problem", visibleLine(`${subject}: ${message}`)),
    ...(command === undefined
      ? []
      : [labeled("", visibleLine(`see ${commandFor(command, options)}`))]),
  ];
}
