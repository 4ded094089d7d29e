import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { EngineClient } from "../../../../src/client/index.ts";
import type { SurfaceList } from "./frozen-list.ts";
import { shapeOf } from "./json-shape.ts";

const probes = [
  "/health",
  "/health/live",
  "/health/ready",
  "/primary",
  "/replica",
  "/metrics",
  "/",
];
const a = Buffer.from("a").toString("base64");
/** Longer than the console's one-second sample interval. */
const streamMs = 10_000;

/** Console API calls, in order. A stream is read until all its `events` have arrived. */
const calls: readonly { path: string; fields?: object; events?: readonly string[] }[] = [
  { path: "session" },
  { path: "overview", events: ["history", "cluster", "sample"] },
  { path: "put", fields: { key: a, value: a, modRevision: 0 } },
  { path: "put", fields: { key: a, value: a, modRevision: 0 } },
  { path: "keys", fields: { prefix: "", limit: 10 } },
  { path: "key", fields: { key: a } },
  { path: "watch", fields: { prefix: "", revision: 0 }, events: ["changes"] },
  { path: "leases" },
  { path: "locks" },
  { path: "revoke-lease", fields: { id: 7 } },
  { path: "remove-member", fields: { id: 2, version: 999_999 } },
  { path: "transfer-leadership", fields: { id: 99 } },
  { path: "delete", fields: { key: a, modRevision: 1 } },
];

/** Records the responses of the leader's admin port, and of a follower's probes. */
export async function readPages(leader: string, follower: string): Promise<SurfaceList> {
  const found: Record<string, readonly string[]> = {};
  for (const [who, address] of [
    ["leader", leader],
    ["follower", follower],
  ] as const) {
    for (const method of ["GET", "HEAD"]) {
      for (const path of probes) {
        const response = await fetch(`http://${address}${path}`, { method });
        found[`${method} ${path} of a ${who}`] = await factsOf(response);
      }
    }
  }
  for (const { path, fields, events } of calls) {
    const name = `POST /api/${path} ${JSON.stringify(fields ?? {})}`;
    const response = await consoleCall(leader, path, fields);
    const facts = events ? await streamFacts(response, events) : await factsOf(response);
    found[found[name] === undefined ? name : `${name}, again`] = facts;
  }
  return found;
}

/** Records the console's login responses when authentication is enabled. */
export async function readLogin(address: string, password: string): Promise<SurfaceList> {
  const good = await consoleCall(address, "login", { user: "root", password });
  const bad = await consoleCall(address, "login", { user: "root", password: "a wrong one" });
  return {
    "POST /api/login with a good password": await factsOf(good),
    "POST /api/login with a wrong password": await factsOf(bad),
  };
}

/** Records how the console lists a schedule that is running. */
export async function readSchedules(
  root: string,
  listen: string,
  admin: string,
): Promise<SurfaceList> {
  const load = (name: string) =>
    import(pathToFileURL(join(root, "packages", name, "lib", "index.js")).href);
  const { connect } = (await load("client")) as typeof import("../../../../src/client/index.ts");
  const recipes = (await load(
    "coordination",
  )) as typeof import("../../../../src/coordination/index.ts");
  const client = await connect([listen]);
  try {
    const stop = await startSchedule(recipes, client);
    const facts = await factsOf(await consoleCall(admin, "schedules"));
    await stop();
    return { "POST /api/schedules": facts };
  } finally {
    await client.close();
  }
}

/**
 * Resolves once a schedule is running, to a function that ends it. The run lasts until then, because
 * only a running schedule is listed with its process.
 */
export function startSchedule(
  { schedule }: typeof import("../../../../src/coordination/index.ts"),
  client: EngineClient,
): Promise<() => Promise<void>> {
  return new Promise((started) => {
    const run = () =>
      new Promise<void>((finish) => {
        started(async () => {
          const closed = job.close();
          finish();
          await closed;
        });
      });
    const job = schedule(client, "report", "* * * * * *", run, { timezone: "UTC" });
  });
}

export function consoleCall(
  address: string,
  path: string,
  fields: object = {},
  headers: Readonly<Record<string, string>> = {},
): Promise<Response> {
  return fetch(`http://${address}/api/${path}`, {
    method: "POST",
    headers: { "content-type": "application/json", "x-d-engine-console": "1", ...headers },
    body: JSON.stringify(fields),
    signal: AbortSignal.timeout(streamMs),
  });
}

/** Status, content type and, for JSON, the shape of the body. */
export async function factsOf(response: Response): Promise<string[]> {
  const type = response.headers.get("content-type") ?? "";
  const body = await response.text();
  const shape = type.startsWith("application/json") && body !== "" ? shapeOf(JSON.parse(body)) : [];
  return [`status ${response.status}`, `content type ${type}`, ...shape];
}

/** Reads a stream until each of the given events has arrived. */
async function streamFacts(response: Response, events: readonly string[]): Promise<string[]> {
  const found = new Map<string, string[]>();
  let text = "";
  for await (const piece of response.body!) {
    text += Buffer.from(piece as Uint8Array).toString();
    for (const [, event = "", data = ""] of text.matchAll(/^event: (\S+)\ndata: (.*)\n\n/gm)) {
      found.set(
        event,
        shapeOf(JSON.parse(data)).map((fact) => `event ${event}: ${fact}`),
      );
    }
    if (events.every((event) => found.has(event))) break;
  }
  const type = response.headers.get("content-type") ?? "";
  return [`status ${response.status}`, `content type ${type}`, ...[...found.values()].flat()];
}
