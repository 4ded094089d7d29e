// @group interop
import { type ChildProcess, fork, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { freePorts } from "../../tools/harness/index.ts";
import { scratchFolder } from "./engine-processes.ts";
import { ended } from "./shared-processes.ts";

const deploy = join(import.meta.dirname, "..", "..", "deploy");
const rules = join(deploy, "prometheus", "job-alerts.yml");
const patiently = { timeout: 60_000, interval: 200 };

interface Series {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [number, string];
}

function killedLater(child: ChildProcess): ChildProcess {
  onTestFinished(async () => void (await ended(child, "SIGKILL")));
  return child;
}

async function startApp(...args: string[]) {
  const child = killedLater(
    fork(join(import.meta.dirname, "monitored-app.mjs"), args, { execArgv: [] }),
  );
  const [{ port, isHost }] = await once(child, "message");
  return { child, isHost, address: `127.0.0.1:${port}` };
}

/** Starts Prometheus with the shipped rules, and returns a function that queries it. */
function startPrometheus(folder: string, address: string, targets: readonly string[]) {
  const config = {
    // The interval is also the timeout of a scrape, which a busy machine must be able to meet.
    global: { scrape_interval: "4s", evaluation_interval: "500ms" },
    rule_files: [rules, join(deploy, "prometheus", "alerts.yml")],
    scrape_configs: [{ job_name: "app", static_configs: [{ targets }] }],
  };
  writeFileSync(join(folder, "config.json"), JSON.stringify(config));
  const flags = [
    "--config.file=config.json",
    "--storage.tsdb.path=series",
    `--web.listen-address=${address}`,
  ];
  killedLater(spawn("prometheus", flags, { cwd: folder, stdio: "ignore" }));
  return async (query: string): Promise<Series[]> => {
    const response = await fetch(
      `http://${address}/api/v1/query?${new URLSearchParams({ query })}`,
    );
    if (!response.ok) throw new Error(`${query}: ${await response.text()}`);
    return ((await response.json()) as { data: { result: Series[] } }).data.result;
  };
}

function dashboardQueries(): string[] {
  const text = readFileSync(join(deploy, "grafana", "d-engine-jobs.json"), "utf8");
  const filled = text.replace(/\$(?:cluster|queue)/g, ".*").replaceAll("$__rate_interval", "5m");
  const panels: { targets?: { expr: string }[] }[] = JSON.parse(filled).panels;
  return panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
}

it("scrapes four processes through a takeover, and alerts on the failing queue", {
  timeout: 180_000,
}, async ({ skip }) => {
  skip(spawnSync("prometheus", ["--version"]).status !== 0, "prometheus is not installed");
  const folder = scratchFolder();
  const [admin = "", own = ""] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const apps = await Promise.all([1, 2, 3, 4].map(() => startApp(join(folder, "data"), admin)));
  const query = startPrometheus(folder, own, [admin, ...apps.map(({ address }) => address)]);
  const completed = 'd_engine_queue_attempts_total{queue="healthy",kind="",outcome="completed"}';
  await expect.poll(() => query(`${completed} > 0`), patiently).toHaveLength(5);

  await ended(apps.find(({ isHost }) => isHost)!.child, "SIGKILL");
  const survivors = apps.filter(({ isHost }) => !isHost);
  const [before] = await query(`max(max_over_time(${completed}[5m]))`);
  await expect
    .poll(() => query(`${completed} > ${before!.value[1]} + 10`), patiently)
    .toHaveLength(4);
  await expect
    .poll(() => query('ALERTS{alertname="DEngineQueueFailing",alertstate="firing"}'), patiently)
    .toMatchObject([{ metric: { queue: "broken" } }]);
  expect(await query('count_over_time(ALERTS{queue="healthy"}[5m])')).toEqual([]);
  for (const alert of ['QueueHasNoWorker",queue="forgotten', 'ScheduleFailing",schedule="report'])
    await expect
      .poll(() => query(`ALERTS{alertname="DEngine${alert}"}`), patiently)
      .toHaveLength(1);
  for (const name of [
    "queue_attempts_total",
    "queue_run_duration_seconds_bucket",
    "schedule_runs_total",
  ])
    expect(await query(`resets(d_engine_${name}[5m]) > 0`)).toEqual([]);
  for (const text of dashboardQueries()) {
    const hasData = async () =>
      (await query(text)).some(({ value }) => Number.isFinite(Number(value[1])));
    await expect.poll(hasData, { ...patiently, message: text }).toBe(true);
  }

  await Promise.all(survivors.map(({ child }) => child.send("stop") && once(child, "message")));
  const totalsAt = async (address: string) => {
    const text = await (await fetch(`http://${address}/metrics`)).text();
    const lines = text.match(/^d_engine_(?:queue|schedule)_\w+_(?:total|bucket|sum)\{.*/gm)!;
    return lines.join("\n").replaceAll('node="1",', "");
  };
  const addresses = [admin, ...survivors.map(({ address }) => address)];
  await expect
    .poll(async () => new Set(await Promise.all(addresses.map(totalsAt))).size, patiently)
    .toBe(1);
});

it("alerts once on an old job and on an overdue schedule, but not on a paused queue", ({
  skip,
}) => {
  skip(spawnSync("promtool", ["--version"]).status !== 0, "promtool is not installed");
  const gauges = [
    ...["slow", "paused"].flatMap((queue) => [
      ["queue_oldest_waiting_age_seconds", `queue="${queue}"`, 700],
      ["queue_paused", `queue="${queue}"`, Number(queue === "paused")],
      ["queue_lacks_worker", `queue="${queue}"`, 0],
    ]),
    ["schedule_overdue_seconds", 'schedule="late"', 90],
    ["schedule_overdue_seconds", 'schedule="punctual"', 0],
  ];
  const series = gauges.flatMap(([name, label, value]) =>
    ["a", "b"].map((instance) => ({
      series: `d_engine_${name}{${label},instance="${instance}"}`,
      values: `${value}+0x5`,
    })),
  );
  const check = {
    expr: 'count by (queue, schedule) (ALERTS{alertstate="firing"})',
    eval_time: "3m",
    exp_samples: ['{queue="slow"}', '{schedule="late"}'].map((labels) => ({ labels, value: 1 })),
  };
  const file = join(scratchFolder(), "test.json");
  const tests = [{ interval: "1m", input_series: series, promql_expr_test: [check] }];
  writeFileSync(file, JSON.stringify({ rule_files: [rules], tests }));
  const { status, stdout, stderr } = spawnSync("promtool", ["test", "rules", file], {
    encoding: "utf8",
  });
  expect(status, stdout + stderr).toBe(0);
});
