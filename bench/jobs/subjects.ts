/** The queues that the benchmark compares: what each needs, what it can do, and how it is set up. */
import { peerVersion } from "../peers/peer-packages.ts";
import { postgresVersion } from "../peers/postgres-server.ts";
import { findValkey } from "../peers/valkey-server.ts";

export const SUBJECTS = [
  "queue()",
  "BullMQ backend",
  "BullMQ on Valkey",
  "BullMQ on Valkey, everysec",
  "pg-boss",
  "OpenWorkflow",
  "plainjob on SQLite",
  "baseline",
] as const;
export type Subject = (typeof SUBJECTS)[number];

export type Feature = "groups" | "schedules";

interface Traits {
  /** The name on the command line. */
  readonly option: string;
  readonly features: readonly Feature[];
  /** The packages and servers that must be installed. */
  readonly needs: readonly string[];
  /** Describes settings and durability. It gets each of `needs` with its version. */
  readonly settings?: (...needs: string[]) => string;
}

export const TRAITS: Readonly<Record<Subject, Traits>> = {
  "queue()": { option: "queue", features: ["groups", "schedules"], needs: [] },
  "BullMQ backend": { option: "backend", features: ["schedules"], needs: [] },
  "BullMQ on Valkey": {
    option: "valkey",
    features: ["schedules"],
    needs: ["BullMQ", "Valkey"],
    settings: (bullmq, valkey) =>
      `${bullmq} ran on ${valkey} with \`appendfsync always\`, which syncs each write. Valkey had \`hz 100\`, because the default of 10 starts delayed jobs up to 100 ms late.`,
  },
  "BullMQ on Valkey, everysec": {
    option: "everysec",
    features: ["schedules"],
    needs: ["BullMQ", "Valkey"],
    settings: () =>
      "With `appendfsync everysec`, which most Redis users run, Valkey syncs once a second. **If the machine crashes, it can lose the last second of jobs.**",
  },
  "pg-boss": {
    option: "pg-boss",
    features: ["groups", "schedules"],
    needs: ["pg-boss", "Postgres"],
    settings: (boss, postgres) =>
      `${boss} ran on ${postgres}, which syncs each commit. It had \`notify\`, \`burstWhenBatchFull\` and its shortest polling intervals. Its concurrency is the \`batchSize\`, and its groups use \`key_strict_fifo\`.`,
  },
  OpenWorkflow: {
    option: "openworkflow",
    features: [],
    needs: ["OpenWorkflow", "Postgres"],
    settings: (workflow, postgres) =>
      `${workflow} ran workflows without steps on ${postgres}, which syncs each commit. Its worker sleeps at least 50 ms whenever it is full or idle, and no setting changes that.`,
  },
  "plainjob on SQLite": {
    option: "sqlite",
    features: [],
    needs: ["plainjob"],
    settings: (plainjob) =>
      `${plainjob} called SQLite in each worker's process, polled every 10 ms, and kept its finished jobs. It had \`synchronous = FULL\`. By default it does not sync each commit, and is faster.`,
  },
  /** `queue()` of the checkout given with `--baseline`. */
  baseline: { option: "baseline", features: ["groups"], needs: [] },
};

function versionOf(need: string): string | undefined {
  if (need === "Valkey") return findValkey()?.version;
  return need === "Postgres" ? postgresVersion() : peerVersion(need.toLowerCase());
}

/** Returns the packages and servers that the subject needs, but that are not installed. */
export function missingFor(subject: Subject): string[] {
  return TRAITS[subject].needs.filter((need) => versionOf(need) === undefined);
}

/** Returns a note on the settings and the durability of each peer. */
export function settingsOf(subjects: readonly Subject[]): string[] {
  const named = (need: string) =>
    `${need === "Valkey" && findValkey()?.program === "redis-server" ? "Redis" : need} ${versionOf(need)}`;
  return subjects.flatMap((subject) => {
    const { needs, settings } = TRAITS[subject];
    return settings?.(...needs.map(named)) ?? [];
  });
}
