import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import type { EngineClient } from "../../../../src/client/index.ts";
import { freePort, until } from "../../../harness/index.ts";
import { loadJobPackages } from "../stored-data/released.ts";
import type { SurfaceList } from "./frozen-list.ts";
import { shapeOf } from "./json-shape.ts";
import { readMetrics } from "./metrics.ts";
import { FAILURE_ACTIONS, QUEUE_ACTIONS, readActions, STORE_ACTIONS } from "./operator-actions.ts";
import { runAll } from "./outputs.ts";
import { consoleCall, factsOf, startSchedule } from "./pages.ts";
import type { Product } from "./product.ts";

/** A running node with a console and scheduled backups. */
export interface InspectedNode {
  readonly listen: string;
  readonly admin: string;
  readonly dataDir: string;
}

/** Order matters: the later commands change the jobs. */
const queueCommands = `
  queue list --json
  queue show mails --json
  queue show mails --state failed --limit 1 --json
  queue show mails waiting --json
  queue show mails delayed --json
  queue show mails active --json
  queue show mails completed --json
  queue show mails failed-1 --json
  queue show mails missing --json
  queue show missing --json
  queue pause mails --json
  queue resume mails --json
  queue retry mails failed-1 --json
  queue retry mails completed --json
  queue retry mails --all --json
  queue remove mails waiting --json
  queue remove mails waiting`;

const listingCommands = `
  locks --json
  schedules --json
  status --json
  put coupon valid --expires-at 2200-01-01T00:00:00Z --json
  snapshot list FOLDER --json
  snapshot inspect FOLDER --json`;

/**
 * Runs an application with jobs in every state, a lock and a schedule, and records what commands,
 * metrics and both kinds of console report about it. `backups` is the node's backup target.
 */
export async function readApplication(
  product: Product,
  node: InspectedNode,
  backups: string,
): Promise<{ queues: SurfaceList; listings: SurfaceList }> {
  const load = (name: string) =>
    import(pathToFileURL(join(product.root, "packages", name, "lib", "index.js")).href);
  const { connect } = (await load("client")) as typeof import("../../../../src/client/index.ts");
  const recipes = (await load(
    "coordination",
  )) as typeof import("../../../../src/coordination/index.ts");
  const target = ["--data-dir", node.dataDir];
  const client = await connect([node.listen]);
  const stops: (() => unknown)[] = [() => client.close()];
  try {
    stops.push(await startJobs(product.root, client));
    const lock = await recipes.acquireLock(client, "invoice");
    stops.push(() => lock.release());
    stops.push(await startSchedule(recipes, client));
    const metrics = async () => await (await fetch(`http://${node.admin}/metrics`)).text();
    await until("the first backup", async () =>
      /^d_engine_backup_timestamp_seconds\S* [1-9]/m.test(await metrics()),
    );
    const exported = Object.entries(readMetrics([await metrics()]));
    const metricsOf = (names: RegExp) =>
      Object.fromEntries(exported.filter(([name]) => names.test(name)));
    const consoles = await readConsoles(product.root, node);
    const { queues, listings } = {
      queues: {
        ...metricsOf(/^d_engine_(?:queue|bullmq)/),
        ...consoles.queues,
        ...(await runAll(product, queueCommands, backups, target)),
      },
      listings: {
        ...metricsOf(/^d_engine_(?:backup|schedule)/),
        ...consoles.listings,
        ...(await runAll(product, listingCommands, backups, target)),
        ...(await runAll(product, "verify --json", backups, ["-e", node.listen])),
      },
    };
    await pauseJobWithSteps(product.root, client);
    const yearly = recipes.schedule(client, "yearly", "0 0 1 1 *", () => undefined);
    stops.push(() => yearly.close());
    await until("the yearly schedule", async () =>
      (await recipes.listSchedules(client)).schedules.some(({ name }) => name === "yearly"),
    );
    const run = (commands: string) => runAll(product, commands, backups, target);
    Object.assign(queues, await readActions(QUEUE_ACTIONS, node.admin, run));
    await failJobsInSteps(product.root, client);
    return {
      queues: { ...queues, ...(await readActions(FAILURE_ACTIONS, node.admin, run)) },
      listings: { ...listings, ...(await readActions(STORE_ACTIONS, node.admin, run)) },
    };
  } finally {
    for (const stop of stops.reverse()) await stop();
  }
}

/** Leaves jobs in every state, each named after its state. Returns a function that ends the worker. */
async function startJobs(root: string, client: EngineClient): Promise<() => Promise<void>> {
  const { queue, bullmq, bullmqBackend } = await loadJobPackages(root);
  const orders = new bullmq.Queue("orders", { connection: {} }, bullmqBackend(client));
  await orders.add("order", {});
  await orders.close();
  const mails = queue(client, "mails");
  const add = (id: string, options = {}) =>
    mails.add({ to: "ann" }, { id, attempts: 1, ...options });
  for (const id of ["completed", "failed-1", "failed-2", "failed-3", "failed-4", "active"]) {
    await add(id);
  }
  await add("waiting", { group: "customer", priority: 1 });
  await add("delayed", { delayMs: 3_600_000 });
  return await new Promise((resolve) => {
    const worker = mails.work(
      async ({ id, signal }) => {
        if (id === "completed") return "sent";
        if (id !== "active") throw new Error("the mail server is down");
        // The worker has one slot, so the earlier jobs have finished and the later ones must wait.
        resolve(() => worker.close({ timeoutMs: 1 }));
        return await once(signal, "abort");
      },
      { onError: () => undefined },
    );
  });
}

/** Leaves a queue without workers, in which one job has a stored step and every kind of wait. */
async function pauseJobWithSteps(root: string, client: EngineClient): Promise<void> {
  const uploads = (await loadJobPackages(root)).queue(client, "uploads");
  const delayMs = 3_600_000;
  await uploads.add({}, { id: "paused" });
  await uploads.send("paused", "unused", 1);
  for (const id of ["delayed-1", "delayed-2"]) await uploads.add({}, { id, delayMs });
  const worker = uploads.work(async (job) => {
    await job.step("scan", () => "clean");
    await Promise.all([
      job.child("resize", "thumbnails", {}),
      job.sleep("cool-off", delayMs),
      job.waitFor("approved"),
    ]);
  });
  try {
    await until("a job to pause", async () => (await uploads.get("paused"))?.state === "delayed");
  } finally {
    await worker.close();
  }
}

/** Leaves a queue without workers, whose jobs have output and a step that has failed or backs off. */
async function failJobsInSteps(root: string, client: EngineClient): Promise<void> {
  const payments = (await loadJobPackages(root)).queue(client, "payments");
  for (const id of ["failed-1", "failed-2", "backing-off"]) await payments.add("ann", { id });
  const worker = payments.work(
    async (job) => {
      await job.step("reserve", () => job.emit("reserved"));
      const charge = () => {
        job.emit({ cents: 500 });
        throw new Error("the card was declined");
      };
      const backoff = { fixedMs: job.id === "backing-off" ? 3_600_000 : 1 };
      await job.step("charge", charge, { attempts: 2, backoff });
    },
    { onError: () => undefined },
  );
  try {
    await until("the jobs to fail", async () => {
      const { failed, delayed } = await payments.counts();
      return failed === 2 && delayed === 1;
    });
  } finally {
    await worker.close();
  }
}

/** Calls the node's console and that of `d-engine console`, which is also a guest to be listed. */
async function readConsoles(root: string, { admin, dataDir }: InspectedNode) {
  const address = `127.0.0.1:${await freePort()}`;
  const program = join(root, "packages", "d-engine", "bin", "d-engine.js");
  const args = [program, "console", "--data-dir", dataDir, "--listen", address, "--json"];
  const child = spawn(process.execPath, args, {
    stdio: ["ignore", "pipe", "inherit"],
    env: { PATH: process.env.PATH },
  });
  const closed = once(child, "close");
  try {
    const { value: line } = await createInterface(child.stdout)[Symbol.asyncIterator]().next();
    if (line === undefined) throw new Error("d-engine console exited without printing its URL");
    const printed = JSON.parse(line) as { readonly url: string };
    const token = new URLSearchParams(new URL(printed.url).hash.slice(1)).get("token") ?? "";
    const queues: Record<string, readonly string[]> = {};
    const listings: Record<string, readonly string[]> = {
      "d-engine console --json": shapeOf(printed),
    };
    for (const [owner, at, headers, failed] of [
      ["a node", admin, {}, "failed-3"],
      ["d-engine console", address, { "x-d-engine-console-token": token }, "failed-4"],
    ] as const) {
      const call = async (path: string, fields = {}) => ({
        [`POST /api/${path} ${JSON.stringify(fields)} of ${owner}`]: await factsOf(
          await consoleCall(at, path, fields, headers),
        ),
      });
      for (const path of ["session", "processes", "locks"]) {
        Object.assign(listings, await call(path));
      }
      Object.assign(queues, await call("queues"), await call("queues", { name: "mails" }));
      Object.assign(queues, await call("retry-job", { name: "mails", id: failed }));
      Object.assign(queues, await call("retry-job", { name: "mails" }));
    }
    return { queues, listings };
  } finally {
    child.kill("SIGTERM");
    await closed;
  }
}
