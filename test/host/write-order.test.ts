// @group processes
import { describe, expect, it, onTestFinished } from "vitest";
import { keyvStore } from "../../src/adapters/keyv/index.ts";
import type { EngineClient } from "../../src/client/index.ts";
import { counter } from "../../src/coordination/index.ts";
import { EmbeddedEngine, type SharedConfig, SharedEngine } from "../../src/index.ts";
import { queue } from "../../src/jobs/index.ts";
import { scratchFolder, small } from "./engine-processes.ts";

type Role = "host" | "host in a thread" | "guest" | "guest without exactlyOnce";

/** Starts an engine in `role`. A guest's host runs in this process too. */
async function startAs(role: Role, settings?: Omit<SharedConfig, "dataDir">) {
  const dataDir = scratchFolder();
  const config = { ...small, ...settings };
  const host = role.startsWith("guest") ? await EmbeddedEngine.start(dataDir, config) : undefined;
  const engine = await SharedEngine.start(dataDir, {
    ...config,
    inThread: role === "host in a thread",
    exactlyOnce: role !== "guest without exactlyOnce",
  });
  onTestFinished(async () => {
    await engine.close();
    await host?.close();
  });
  return { client: engine.client(), host };
}

/** Returns the values of `client`'s keys that match `pattern`, in the order in which they were written. */
async function written(client: EngineClient, pattern: RegExp): Promise<string[]> {
  const { entries } = await client.range({ prefix: "" });
  return entries
    .toSorted((a, b) => a.modRevision - b.modRevision)
    .flatMap(({ value }) => pattern.exec(Buffer.from(value).toString())?.[0] ?? []);
}

/** Makes `count` writes of each kind, without awaiting any. */
function writeMixed(client: EngineClient, count: number, padding = "") {
  const [mails, reports] = [queue(client, "mails"), queue(client, "reports")];
  const cache = keyvStore(client);
  const names: string[] = [];
  const name = (): string => `w-${names.push(`w-${names.length + 1}`)}`;
  const calls = Array.from({ length: count }, (_, at) => [
    client.put(`put/${at}`, name() + padding),
    mails.add(name()),
    mails.add(name()),
    reports.add(name()),
    cache.set(`${at}`, name()),
    client
      .txn()
      .then({ kind: "put", key: `txn/${at}`, value: name() })
      .commit(),
  ]);
  return { names, ended: Promise.all(calls.flat()) };
}

const roles: Role[] = ["host", "host in a thread", "guest", "guest without exactlyOnce"];

describe.skipIf(process.platform === "win32").each(roles)("the writes of a %s", (role) => {
  it("take effect in the order of the calls, from the first add on", async () => {
    const { client } = await startAs(role);
    const { names, ended } = writeMixed(client, 20);
    await ended;
    expect(await written(client, /w-\d+/)).toEqual(names);
  });

  it("all succeed in order while the node is overloaded", async () => {
    const { client } = await startAs(role, { pendingProposalBytesMax: 20_000 });
    const { names, ended } = writeMixed(client, 20, ".".repeat(8_000));
    await ended;
    expect(await written(client, /w-\d+/)).toEqual(names);
  });
});

describe.skipIf(process.platform === "win32")("the writes of a guest that becomes the host", () => {
  it("take effect in the order of the calls", async () => {
    const { client, host } = await startAs("guest");
    await client.put("opens", "the session");
    const closed = host!.close();
    const { names, ended } = writeMixed(client, 100);
    await Promise.all([closed, ended]);
    expect(await written(client, /w-\d+/)).toEqual(names);
  });
});

it.each(["host", "guest"] as const)(
  "a %s merges the additions to a counter up to its next write",
  async (role) => {
    const { client } = await startAs(role);
    const visits = counter(client, "visits");
    const { revision } = await client.put("first", "");
    const addFive = () => Array.from({ length: 5 }, () => visits.add());
    const [before, put, after] = [addFive(), client.put("between", ""), addFive()];
    expect(await Promise.all([...before, ...after])).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
    // The first addition goes alone.
    expect([await put, await client.put("last", "")]).toMatchObject([
      { revision: revision + 3 },
      { revision: revision + 5 },
    ]);
  },
);

describe("plain adds that the store turns down", () => {
  const addAll = (jobs: { add(data: number): Promise<unknown> }, count: number) =>
    Promise.allSettled(Array.from({ length: count }, (_, at) => jobs.add(at)));

  it("fill a queue with the earliest jobs", async () => {
    const jobs = queue<number>((await startAs("host")).client, "jobs");
    await jobs.configure({ jobsMax: 200 });
    const statuses = (await addAll(jobs, 300)).map(({ status }) => status);
    expect(statuses).toEqual([...Array(200).fill("fulfilled"), ...Array(100).fill("rejected")]);
  });

  it("all succeed in order after the settings have changed", async () => {
    const { client } = await startAs("host");
    const jobs = queue<string>(client, "jobs");
    await jobs.add("first");
    await queue(client, "jobs").configure({ jobsMax: 1_000 });
    const names = Array.from({ length: 300 }, (_, at) => `w-${at}`);
    const ids = (await Promise.all(names.map((name) => jobs.add(name)))).map(({ id }) => id);
    expect(ids).toEqual(ids.toSorted());
  });
});
