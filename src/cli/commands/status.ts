import { type Command, Option } from "commander";
import type { ClusterView } from "../../client/api/client-types.ts";
import { type ProbeResult, probeEndpoints } from "../../client/remote/probe.ts";
import { recordedDamage } from "../../member/server/observability/damage-reporter.ts";
import type { CliIo } from "../cli-io.ts";
import { readCredentials } from "../credential-options.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import type { Finish } from "../finish.ts";
import { readDurationMs } from "../numbers.ts";
import { addRemoteOptions, ENDPOINT_HINT } from "../remote-options.ts";
import { backupLines, jsonBackups, leaderReport } from "../status/backup-status.ts";
import { clusterWarnings, jsonWarnings, nodeReports } from "../status/cluster-warnings.ts";
import { DirectoryHost } from "../status/directory-host.ts";
import { problemStatus } from "../status/problem-status.ts";
import { spaceStatus } from "../status/space-status.ts";
import { type WatchStatusOptions, watchStatus } from "../status/watch-status.ts";
import { readTls } from "../tls-options.ts";
import { openStoreDirectory } from "../with-directory.ts";

const EXAMPLES = `
Examples:
  d-engine status
  d-engine status --endpoints 10.0.0.1:9081,10.0.0.2:9081 --json
  d-engine status --data-dir ./data
  d-engine status --watch
  d-engine status --watch --json | jq -c '.nodes[] | {id, role, ok}'

The exit code is 0 if a leader is ready, and 1 otherwise. This command never requires credentials.`;

interface StatusOptions extends WatchStatusOptions {
  readonly watch: boolean;
}

export function addStatusCommand(program: Command, io: CliIo, finish: Finish): void {
  const command = program
    .command("status")
    .description("show the leader, all nodes, where the space goes, and what is wrong");
  addRemoteOptions(command)
    .option(
      "-w, --watch",
      "show a live table of all nodes (leader, lag, reachability) until Ctrl-C",
      false,
    )
    .addOption(
      new Option("--interval <time>", "how often to refresh the table, such as 5s")
        .argParser(readDurationMs)
        .default(1_000, "1s"),
    )
    .addHelpText("after", EXAMPLES)
    .action((options: StatusOptions) =>
      finish("reads", options, () =>
        withStatusEndpoints(options, (given) =>
          given.watch ? watchStatus(given, io) : status(given, io),
        ),
      ),
    );
}

/** Unlike other commands, `status` never starts a temporary engine on a data directory. */
async function withStatusEndpoints(
  options: StatusOptions,
  use: (options: StatusOptions) => Promise<ExitCode>,
): Promise<ExitCode> {
  if (options.dataDir === undefined) return await use(options);
  const directory = await openStoreDirectory(options.dataDir);
  try {
    const host = new DirectoryHost(directory, options.dataDir);
    return await use({ ...options, endpoints: [host.endpoint], host });
  } finally {
    directory.close();
  }
}

async function status(options: StatusOptions, io: CliIo): Promise<ExitCode> {
  const connection = {
    timeoutMs: options.timeout,
    clusterId: options.clusterId,
    ...(await readTls(options)),
  };
  const probed = await probeEndpoints(options.endpoints, connection);
  const host = await options.host?.report();
  const probes = probed.map((probe) =>
    host && probe.kind === "failed" ? { ...probe, reason: host.explain(probe.reason) } : probe,
  );
  const view = bestView(probes);
  const answered = probes.flatMap((probe) => (probe.kind === "answered" ? [probe.endpoint] : []));
  const reports = [...(await nodeReports(answered, connection))];
  const leader = view?.members.find(({ id }) => id === view.leaderId);
  // Only the leader knows the state of the backups, and which members are silent. It may be
  // unreachable from here, as through a tunnel, so wait long only for the backups.
  if (leader && !leaderReport(reports) && reports.length > 0) {
    const hasBackups = reports.some(({ backups }) => backups);
    const timeoutMs = hasBackups ? options.timeout : Math.min(options.timeout, 1_000);
    reports.push(...(await nodeReports([leader.address], { ...connection, timeoutMs })));
  }
  const damage = reports.length === 0 && options.dataDir && (await recordedDamage(options.dataDir));
  const warnings = damage ? [damage] : clusterWarnings(reports);
  const asked = { answered, reports, connection, credentials: credentialsOnce(options) };
  const [space, problems] = await Promise.all([
    spaceStatus(options, asked),
    problemStatus(options, asked),
  ]);
  if (options.json) {
    const more = {
      ...(host && { host: host.json }),
      ...jsonBackups(reports),
      ...space.json,
      ...problems.json,
      ...jsonWarnings(warnings),
    };
    io.out(`${JSON.stringify({ ...jsonStatus(view, probes), ...more })}\n`);
  } else {
    const lines = [
      ...humanStatus(view, probes),
      ...(host?.line === undefined ? [] : [`host       ${host.line}`]),
      ...backupLines(reports),
      ...space.lines,
      ...warnings.map((line) => `warning    ${line}`),
      ...problems.lines,
    ];
    io.out(`${lines.join("\n")}\n`);
    if (answered.length === 0 && options.usesDefaultEndpoint) io.err(`d-engine: ${ENDPOINT_HINT}`);
  }
  return view?.leaderId === undefined ? EXIT.failed : EXIT.ok;
}

/** Reads the credentials when they are first needed, so that a password is asked for at most once. */
function credentialsOnce(options: StatusOptions): () => ReturnType<typeof readCredentials> {
  let reading: ReturnType<typeof readCredentials> | undefined;
  return () => {
    reading ??= readCredentials(options);
    return reading;
  };
}

/** Picks the cluster view with the newest configuration, preferring one that has a leader. */
function bestView(probes: readonly ProbeResult[]): ClusterView | undefined {
  const views = probes.flatMap((probe) => (probe.kind === "answered" ? [probe.view] : []));
  const rank = (view: ClusterView): number => (view.leaderId === undefined ? 0 : 1);
  return views.sort((a, b) => b.version - a.version || rank(b) - rank(a))[0];
}

function jsonStatus(view: ClusterView | undefined, probes: readonly ProbeResult[]): object {
  return {
    leaderId: view?.leaderId ?? null,
    version: view?.version ?? null,
    members: view?.members ?? [],
    endpoints: probes.map((probe) =>
      probe.kind === "answered"
        ? { endpoint: probe.endpoint, ok: true, leaderId: probe.view.leaderId ?? null }
        : { endpoint: probe.endpoint, ok: false, reason: probe.reason },
    ),
  };
}

function humanStatus(
  view: ClusterView | undefined,
  probes: readonly ProbeResult[],
): readonly string[] {
  const leader = view?.members.find(({ id }) => id === view.leaderId);
  const lines = [
    leader === undefined
      ? "leader     none that can serve"
      : `leader     node ${leader.id} at ${leader.address}`,
  ];
  for (const { id, address, role, status: standing } of view?.members ?? []) {
    lines.push(`member     node ${id} at ${address}, ${standing}, ${role ?? "role unknown"}`);
  }
  for (const probe of probes) {
    if (probe.kind === "answered") lines.push(`endpoint   ${probe.endpoint} answers`);
    else lines.push(`endpoint   ${probe.reason}`);
  }
  return lines;
}
