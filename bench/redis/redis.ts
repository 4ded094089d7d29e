import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { AskedProcess } from "../asked-process.ts";
import { medianRatio, summary } from "../jobs/job-rows.ts";
import { MachineWatch } from "../machine/machine-watch.ts";
import { finishTable, parseTableOptions } from "../own-table.ts";
import { startValkey } from "../peers/valkey-server.ts";
import { times, whole } from "../report/text.ts";
import { createWorkspace } from "../workspace.ts";
import {
  PIPELINE_SETS,
  type RedisRequest,
  type RedisTarget,
  ROUND_MESSAGES,
  SUBSCRIBERS,
  VALUE_BYTES,
} from "./redis-requests.ts";

export const REDIS_HELP = `redis     measures channels and the ioredis adapter between two processes, next to ioredis on Valkey.
          It takes --repetitions, --seconds, --dir and --json.`;

const subjects = ["Host", "Guest", "Valkey"] as const;
const loads = [
  { kind: "delay", what: "Delay of a message, µs", target: "0.67" },
  { kind: "fanOut", what: `Messages per second to ${SUBSCRIBERS} subscribers`, target: "1" },
  { kind: "pipelines", what: `Pipelines of ${PIPELINE_SETS} sets per second`, target: "0.7" },
] as const;
const program = fileURLToPath(new URL("./redis-process.ts", import.meta.url));

type Application = AskedProcess<RedisRequest, number>;

/** Measures what replaces an application's own use of Redis, and prints the table. */
export async function redis(args: readonly string[]): Promise<number> {
  const settings = parseTableOptions(args, { repetitions: 5, seconds: 1 });
  using workspace = createWorkspace(settings.dir);
  await using valkey = await startValkey(workspace.path);
  const machine = new MachineWatch();
  const started: Application[] = [];
  const start = async (target: RedisTarget): Promise<Application> => {
    const application: Application = new AskedProcess(target.kind, program);
    started.push(application);
    await application.ask({ kind: "open", target });
    return application;
  };
  const figures = subjects.map(() => loads.map((): number[] => []));
  try {
    const callers: Application[] = [];
    for (const subject of subjects) {
      const target: RedisTarget =
        subject === "Valkey"
          ? { kind: "valkey", port: valkey.port }
          : { kind: "d-engine", dataDir: join(workspace.path, subject) };
      if (subject === "Guest") await start(target);
      callers.push(await start(target));
      await (await start(target)).ask({ kind: "serve" });
    }
    const durationMs = 1000 * settings.seconds;
    for (const [load, { kind }] of loads.entries()) {
      // The first turn warms up.
      for (let turn = 0; turn <= settings.repetitions; turn++) {
        for (const [subject, caller] of callers.entries()) {
          const figure = await caller.ask({ kind, durationMs });
          if (turn > 0) figures[subject]![load]!.push(figure);
        }
      }
    }
  } finally {
    for (const application of started) application.kill();
  }
  const rows = loads.map(({ kind, what, target }, load) => {
    const theirs = figures.at(-1)![load]!;
    const cells = figures.map((ofSubject) => {
      const own = ofSubject[load]!;
      const ratio = kind === "delay" ? medianRatio(theirs, own) : medianRatio(own, theirs);
      return summary(own, whole) + (own === theirs ? "" : ` (${times(ratio)}×)`);
    });
    return [what, ...cells, `${target}×`];
  });
  const method =
    `Values have ${VALUE_BYTES} bytes, and the publisher sends rounds of ${ROUND_MESSAGES} messages. ` +
    `The peer was ioredis on Valkey ${valkey.version}. A ratio above 1 means that d-engine is better.`;
  const table = { header: ["Test", ...subjects, "Target"], rows };
  finishTable(
    "redis",
    { title: "Messages and pipelines", table, notes: [method], machine },
    settings,
  );
  return 0;
}
