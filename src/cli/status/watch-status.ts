import { sleep } from "../../base/timing/sleep.ts";
import { systemClock } from "../../client/api/system-clock.ts";
import { connectAdmin } from "../../client/remote/admin/remote-admin.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import type { RemoteOptions } from "../remote-options.ts";
import { readTls } from "../tls-options.ts";
import { untilStopped } from "../until-stopped.ts";
import { ClusterPoller, type PolledNode } from "./cluster-poller.ts";
import { clusterWarnings, jsonWarnings } from "./cluster-warnings.ts";
import type { DirectoryHost } from "./directory-host.ts";
import { LiveScreen } from "./live-screen.ts";
import { statusTable } from "./status-table.ts";

/** The minimum poll timeout. Slower nodes show as unreachable and do not delay the refresh. */
const pollTimeoutMsMin = 1_000;

export interface WatchStatusOptions extends RemoteOptions {
  /** Refresh interval in milliseconds. */
  readonly interval: number;
  /** Set with `--data-dir`. */
  readonly host?: DirectoryHost;
}

/** Shows the status of all nodes repeatedly until stopped. */
export async function watchStatus(options: WatchStatusOptions, io: CliIo): Promise<ExitCode> {
  const { endpoints, interval, clusterId } = options;
  const timeoutMs = Math.min(options.timeout, Math.max(interval, pollTimeoutMsMin));
  const tls = await readTls(options);
  return await untilStopped(io, async (signal) => {
    await using poller = new ClusterPoller({
      endpoints,
      connect: (addresses) => connectAdmin(addresses, { timeoutMs, clusterId, ...tls }),
      nowMs: () => performance.now(),
    });
    const screen = io.terminal === undefined || options.json ? undefined : new LiveScreen(io);
    try {
      for (;;) {
        const sinceMs = performance.now();
        const nodes = await poller.poll({ timeoutMs, signal });
        show(await explained(nodes, options.host), options, io, screen);
        await io.flushed();
        await sleep(systemClock, Math.max(0, interval - (performance.now() - sinceMs)), { signal });
      }
    } finally {
      screen?.close();
    }
    return EXIT.ok;
  });
}

async function explained(
  nodes: readonly PolledNode[],
  host: DirectoryHost | undefined,
): Promise<readonly PolledNode[]> {
  const report = nodes.some(({ kind }) => kind === "silent") ? await host?.report() : undefined;
  return nodes.map((node) =>
    report && node.kind === "silent" ? { ...node, reason: report.explain(node.reason) } : node,
  );
}

function show(
  nodes: readonly PolledNode[],
  { json }: WatchStatusOptions,
  io: CliIo,
  screen: LiveScreen | undefined,
): void {
  const { terminal } = io;
  const time = new Date().toISOString();
  const reports = nodes.flatMap((node) => (node.kind === "answers" ? [node.report] : []));
  const warnings = clusterWarnings(reports);
  const footer = warnings.map((warning) => `warning: ${warning}`);
  if (json) {
    io.out(`${JSON.stringify({ time, nodes: nodes.map(jsonNode), ...jsonWarnings(warnings) })}\n`);
  } else if (screen === undefined || terminal === undefined) {
    io.out(`${[time, ...statusTable(nodes, Number.POSITIVE_INFINITY), ...footer].join("\n")}\n\n`);
  } else {
    const clock = `${time.slice(11, 19)} UTC, Ctrl-C ends`;
    const { columns } = terminal;
    const wrapped = footer.flatMap(
      (line) => line.match(new RegExp(`.{1,${Math.max(1, columns)}}`, "g")) ?? [],
    );
    screen.draw([...statusTable(nodes, columns), ...wrapped, "", clock], terminal);
  }
}

function jsonNode(node: PolledNode): object {
  const { address, member } = node;
  const status = member?.status ?? null;
  if (node.kind === "silent") {
    const { silentMs, reason } = node;
    return { id: member?.id ?? null, address, status, ok: false, silentMs, reason };
  }
  const { nodeId, ...report } = node.report;
  const leaderId = report.leaderId ?? null;
  return { id: nodeId, address, status, ok: true, latencyMs: node.latencyMs, ...report, leaderId };
}
