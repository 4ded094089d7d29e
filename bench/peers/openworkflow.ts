import { join } from "node:path";
import { importPeer } from "./peer-packages.ts";

export type OpenWorkflowStore =
  | { readonly kind: "postgres"; readonly url: string }
  | { readonly kind: "sqlite"; readonly folder: string };

interface Backend {
  getWorkflowRun(run: { workflowRunId: string }): Promise<{ status: string; error: unknown }>;
  countWorkflowRuns(): Promise<Record<"pending" | "running" | "failed", number>>;
}

interface RunContext<Input> {
  readonly input: Input;
  readonly step: { run(config: { name: string }, work: () => unknown): Promise<unknown> };
}

interface Client {
  defineWorkflow<Input>(
    spec: { name: string },
    work: (context: RunContext<Input>) => Promise<void>,
  ): { run(input: Input, options?: object): Promise<{ workflowRun: { id: string } }> };
  newWorker(options: { concurrency: number }): Record<"start" | "stop", () => Promise<void>>;
}

type Backends = Record<
  "BackendPostgres" | "BackendSqlite",
  { connect(where: string): Promise<Backend> | Backend }
>;

/** Connects to a store and creates its tables. Both backends sync each commit by default. */
export async function connectOpenWorkflow(store: OpenWorkflowStore) {
  const backends = await importPeer<Backends>(`openworkflow/${store.kind}`);
  const backend = await (store.kind === "postgres"
    ? backends.BackendPostgres.connect(store.url)
    : backends.BackendSqlite.connect(join(store.folder, "db")));
  const { OpenWorkflow } = await importPeer<{ OpenWorkflow: new (options: object) => Client }>(
    "openworkflow",
  );
  return { backend, client: new OpenWorkflow({ backend }) };
}
