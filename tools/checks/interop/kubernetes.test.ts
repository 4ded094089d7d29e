// @group interop
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, expect, it } from "vitest";
import { nodeChannel } from "../../../src/client/connections/default-ports.ts";
import { KV } from "../../../src/wire/proto/etcd.ts";
import { EtcdChannel } from "../../../test/etcd/etcd-channel.ts";
import { isOnPath, reportSkipped, runTool } from "./foreign-client.ts";
import { type Answer, ApiServer } from "./kubernetes/api-server.ts";
import { ThreeNodes } from "./three-nodes.ts";

const root = join(import.meta.dirname, "..", "..", "..");
const program = join(root, ".tmp/interop-kubernetes/apiserver");
const buildMs = 3_600_000;
const isThere = isOnPath("go");
if (!isThere) reportSkipped("Kubernetes", "needs go");

beforeAll(() => {
  const options = { cwd: join(import.meta.dirname, "kubernetes"), timeoutMs: buildMs };
  runTool("go", ["build", "-o", program, "k8s.io/apiextensions-apiserver"], options);
}, buildMs);

const objects = Number(process.env.OBJECTS ?? 2_000);
const callers = 24;
const page = 500;
const compactEveryMs = 5_000 + objects;
const things = "/apis/example.org/v1/things";

const definition = {
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  metadata: { name: "things.example.org" },
  spec: {
    group: "example.org",
    scope: "Cluster",
    names: { plural: "things", singular: "thing", kind: "Thing" },
    versions: [
      {
        ...{ name: "v1", served: true, storage: true },
        schema: {
          openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true },
        },
      },
    ],
  },
};

const thing = (at: number, round: number, metadata: object = {}) => ({
  apiVersion: "example.org/v1",
  kind: "Thing",
  metadata: { name: `thing-${at}`, ...metadata },
  round,
});

/** Runs `work` for each number below `count`, with limited concurrency. */
async function forEach(count: number, work: (at: number) => Promise<void>): Promise<void> {
  let next = 0;
  const run = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: callers }, run));
}

it.skipIf(!isThere)(
  `backs a Kubernetes API server with ${objects} objects while leaders are killed`,
  async () => {
    const folder = mkdtempSync(join(tmpdir(), "kubernetes-"));
    await using cluster = await ThreeNodes.start(root, join(folder, "data"), ["--etcd", "true"]);
    const members = await cluster.followersFirst();
    await using api = await ApiServer.start(program, folder, members, compactEveryMs);
    await api.ask("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition);
    await api.until(30_000, async () => (await api.ask("GET", things)).status === 200);

    const seen = new Map<string, number[]>();
    let version = Number((await api.ask("GET", things)).body.metadata.resourceVersion);
    let isOver = false;
    let failure: unknown;
    const watch = async (): Promise<void> => {
      const path = `${things}?watch=1&resourceVersion=${version}`;
      for await (const { type, object } of api.follow(path)) {
        if (type === "ERROR") throw new Error(JSON.stringify(object));
        const now = Number(object.metadata.resourceVersion);
        expect(now).toBeGreaterThan(version);
        version = now;
        const { name } = object.metadata;
        seen.set(name, [...(seen.get(name) ?? []), object.round]);
      }
    };
    const watching = (async () => {
      // When a watch ends, resume after the last event that it delivered.
      while (!isOver && failure === undefined) {
        await watch().catch((error: { readonly code?: string }) => {
          if (error.code !== "ECONNRESET") failure = error;
        });
      }
    })();

    /** Retries a request until its response shows a definite outcome. */
    const settled = async (ask: () => Promise<Answer>): Promise<Answer> => {
      for (;;) {
        const answer = await ask().catch(() => undefined);
        if (answer !== undefined && answer.status < 500 && answer.status !== 429) return answer;
        await new Promise((resolve) => setTimeout(resolve, 50));
      }
    };
    let made = 0;
    await forEach(objects, async (at) => {
      const { status } = await settled(() => api.ask("POST", things, thing(at, 1)));
      // 409 means that an earlier attempt succeeded but its response was lost.
      expect([201, 409]).toContain(status);
      if (++made === Math.floor(objects / 2)) await cluster.killLeader();
    });

    const listed: Answer["body"][] = [];
    for (let next: string | undefined = ""; next !== undefined;) {
      const path: string = `${things}?limit=${page}&continue=${next}`;
      const { body } = await settled(() => api.ask("GET", path));
      listed.push(...body.items);
      next = body.metadata.continue || undefined;
    }
    expect(new Set(listed.map(({ metadata }) => metadata.name)).size).toBe(objects);
    expect(listed).toHaveLength(objects);

    await forEach(objects, async (at) => {
      const { name, resourceVersion } = listed[at]!.metadata;
      const change = thing(Number(name.slice("thing-".length)), 2, { resourceVersion });
      const { status } = await settled(() => api.ask("PUT", `${things}/${name}`, change));
      expect([200, 409]).toContain(status);
    });
    const last = (await settled(() => api.ask("GET", `${things}?limit=1`))).body.metadata;
    await expect
      .poll(() => [...seen.values()].filter((rounds) => rounds.length === 2).length, {
        timeout: 60_000,
      })
      .toBe(objects);
    expect([...seen.values()].every(([first, second]) => first === 1 && second === 2)).toBe(true);
    expect(Number(last.resourceVersion)).toBeGreaterThanOrEqual(2 * objects);

    // The API server compacts everything older than its previous compaction round.
    const node = new EtcdChannel(nodeChannel(cluster.addresses[0]!, { answerBytesMax: -1 }));
    const early = { key: Buffer.from("a"), revision: 2n };
    await expect
      .poll(async () => node.ask(KV.method.range, early), { timeout: 3 * compactEveryMs })
      .toMatchObject({ text: expect.stringContaining("compacted") });
    node.close();
    isOver = true;
    await api[Symbol.asyncDispose]();
    await watching;
    expect(failure).toBeUndefined();
    rmSync(folder, { recursive: true, force: true });
  },
  1_800_000,
);
