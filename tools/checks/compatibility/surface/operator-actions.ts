import type { SurfaceList } from "./frozen-list.ts";
import { consoleCall, factsOf } from "./pages.ts";

/**
 * Console calls and then commands, which inspect and change the application of `application.ts`.
 * Order matters in both.
 */
export interface Actions {
  /** Commands that run before the calls. */
  readonly first?: string;
  readonly calls: readonly (readonly [path: string, fields?: object])[];
  readonly commands: string;
}

const name = "uploads";

export const QUEUE_ACTIONS: Actions = {
  // Any signal wakes the job.
  first: "queue show uploads paused --json",
  calls: [
    ["queue-list"],
    ["queue", { name }],
    ["queue", { name: "orders", kind: "bullmq" }],
    ["queue-history", { name }],
    ["job", { name, id: "paused" }],
    ["job", { name, id: "missing" }],
    ["send-signal", { name, id: "paused", signal: "early", value: "1" }],
    ["pause-queue", { name, paused: true }],
    ["run-job", { name, id: "delayed-1" }],
    ["cancel-job", { name, id: "delayed-1" }],
    ["remove-job", { name, id: "delayed-1" }],
    ["retry-jobs", { name }],
    ["run-jobs", { name: "mails" }],
    ["remove-jobs", { name, state: "failed" }],
  ],
  commands: `
    queue show orders --json
    queue history uploads --json
    queue send uploads paused approved true --json
    queue send uploads missing approved --json
    queue run uploads delayed-2 --json
    queue cancel uploads delayed-2 --json
    queue cancel uploads delayed-2
    queue remove uploads --state failed --json
    queue delete uploads --json`,
};

const payments = { name: "payments" };
/** Matches no job. A real key may change with a release. */
const failure = "f-000000000000";

export const FAILURE_ACTIONS: Actions = {
  first: `
    queue failures payments --json
    queue search payments ann --limit 1 --json
    queue output payments failed-1 --json
    queue output payments failed-1 --follow --json
    queue output payments missing --json
    queue show payments --only backoff --json
    queue show payments --failure ${failure} --json
    queue show payments failed-1 --json
    queue show payments backing-off --json
    queue history payments --json`,
  calls: [
    ["queue", { ...payments, split: true }],
    ["queue", { ...payments, failure }],
    ["queue-failures", payments],
    ["search-jobs", { ...payments, text: "ann" }],
    ["job", { ...payments, id: "failed-1" }],
    ["job-output", { ...payments, id: "failed-1" }],
    ["post-message", { ...payments, id: "backing-off", value: "1" }],
    ["retry-from-step", { ...payments, id: "failed-1", fromStep: "reserve" }],
    ["retry-failure", { ...payments, failure }],
    ["run-failure", { ...payments, failure }],
    ["end-backoffs", payments],
  ],
  commands: `
    queue retry payments failed-2 --from-step reserve --json
    queue retry payments --failure ${failure} --json
    queue run payments --failure ${failure} --json
    queue run payments --only backoff --json`,
};

export const STORE_ACTIONS: Actions = {
  calls: [
    ["health"],
    ["folder", { prefix: "" }],
    ["space", { prefix: "" }],
    ["break-lock", { kind: "lock", name: "missing", token: 1 }],
    ["run-schedule", { name: "report" }],
  ],
  commands: `
    ls --json
    space --json
    locks release invoice --json
    locks release missing --json
    schedules run yearly --json
    schedules run report --json
    snapshot upload --json
    snapshot choose FOLDER --json`,
};

/** Records the responses of the console at `admin`, and the output of the commands. */
export async function readActions(
  { first, calls, commands }: Actions,
  admin: string,
  run: (commands: string) => Promise<SurfaceList>,
): Promise<SurfaceList> {
  const found = { ...(first ? await run(first) : {}) };
  for (const [path, fields = {}] of calls) {
    const response = await consoleCall(admin, path, fields);
    found[`POST /api/${path} ${JSON.stringify(fields)}`] = await factsOf(response);
  }
  return { ...found, ...(await run(commands)) };
}
