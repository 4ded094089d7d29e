// @group processes
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { callsOf } from "../../src/console/api/calls.ts";
import type { Overview } from "../../src/console/cluster/overview.ts";
import { schedule, tryLock } from "../../src/coordination/index.ts";
import type { EmbeddedEngine } from "../../src/index.ts";
import { queue } from "../../src/jobs/index.ts";
import { base64, consoleCall, consoleFetch } from "./console-call.ts";
import { type ThreeEngines, threeEngines } from "./three-engines.ts";
import { addFailed } from "./troubled-queue.ts";

let folder: string;
let cluster: ThreeEngines;
let leader: EmbeddedEngine;
let follower: EmbeddedEngine;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "console-"));
  // On a busy machine, calls may have to wait for an election.
  const waits = { requestTimeoutMs: 60_000 };
  const config = { adminListen: "127.0.0.1:0", console: "full", ...waits } as const;
  cluster = await threeEngines(
    [1, 2, 3].map((id) => join(folder, `${id}`)),
    config,
  );
  leader = await cluster.leader();
  follower = await cluster.follower();
}, 60_000);

afterAll(async () => {
  await cluster[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true, force: true });
});

const key = base64("team/rate");

describe("the console without authentication", () => {
  it("writes through any node, but only if the key is unchanged since the page showed it", async () => {
    const at = follower.adminAddress;
    const put = (value: string, modRevision: number) =>
      consoleCall(at, "put", { key, value: base64(value), modRevision });
    expect(await put("1", 0)).toEqual({ status: 200, body: { changed: true } });
    expect(await put("2", 0)).toMatchObject({ status: 409, body: { code: "VERSION_CONFLICT" } });
    expect(await leader.client().getString("team/rate")).toBe("1");
    const { body } = await consoleCall(leader.adminAddress, "key", { key });
    expect(body).toMatchObject({ value: base64("1"), entry: { key, valueBytes: 1, version: 1 } });
  });

  it("paginates keys", async () => {
    await using client = leader.client();
    for (const n of [1, 2, 3, 4, 5]) await client.put(`page/${n}`, `${n}`);
    const seen: string[] = [];
    let after = "";
    for (let pages = 0; pages < 3; pages++) {
      const fields = { prefix: base64("page/"), after, limit: 2 };
      const { body } = await consoleCall(leader.adminAddress, "keys", fields);
      const entries = body.entries as readonly { readonly key: string }[];
      expect(body.more).toBe(pages < 2);
      seen.push(...entries.map((entry) => Buffer.from(entry.key, "base64").toString()));
      after = entries.at(-1)?.key ?? "";
    }
    expect(seen).toEqual(["page/1", "page/2", "page/3", "page/4", "page/5"]);
  });

  it("pages past the internal keys when asked to hide them, unless the prefix names them", async () => {
    await using client = leader.client();
    const keys = ["_a", "_b", "_coordination/x", "_d", "_e"];
    for (const name of keys) await client.put(name, "");
    const list = async (prefix: string, after: string, hideInternal?: boolean) => {
      const fields = { prefix: base64(prefix), after: base64(after), limit: 2, hideInternal };
      const { body } = await consoleCall(leader.adminAddress, "keys", fields);
      const names = (body.entries as { key: string }[]).map(({ key }) => atob(key));
      return [names, body.count, body.more, body.hidden];
    };
    expect(await list("_", "", true)).toEqual([["_a", "_b"], 4, true, 1]);
    expect(await list("_", "_a", true)).toEqual([["_b", "_d"], 3, true, 1]);
    expect(await list("_", "_d", true)).toEqual([["_e"], 1, false, 1]);
    expect(await list("_coordination/", "", true)).toEqual([["_coordination/x"], 1, false, 0]);
    expect(await list("_", "_b")).toEqual([["_coordination/x", "_d"], 3, true, 0]);
    await client.deleteRange({ prefix: "_" });
  });

  it("leaves internal keys out of a watch when asked to", async () => {
    await using client = leader.client();
    const { revision } = await client.put("_coordination/x", "");
    await client.put("_seen", "");
    const fields = { revision: revision - 1, hideInternal: true };
    const response = await consoleFetch(leader.adminAddress, "watch", fields);
    let events = "";
    for await (const chunk of response.body ?? []) {
      events += Buffer.from(chunk).toString();
      if (events.includes(base64("_seen"))) break;
    }
    expect(events).toContain(base64("_seen"));
    expect(events).not.toContain(base64("_coordination/x"));
    await client.deleteRange({ prefix: "_" });
  });

  it("names the node's process as the host of its directory", async () => {
    expect((await consoleCall(leader.adminAddress, "processes")).body).toMatchObject({
      host: { process: { pid: process.pid }, silent: false },
      guests: [],
    });
  });

  it("shows a lock's holder and fencing token, and revokes its lease", async () => {
    await using client = leader.client();
    const lock = await tryLock(client, "invoices");
    const { body } = await consoleCall(leader.adminAddress, "locks");
    const [queue] = body.queues as readonly { places: { lease: number }[] }[];
    const places = [{ holds: true, token: lock?.token }];
    expect(queue).toMatchObject({ kind: "lock", name: "invoices", limit: 1, places });
    const lease = queue?.places[0]?.lease ?? 0;
    const leases = await consoleCall(leader.adminAddress, "leases");
    expect(leases.body).toMatchObject({ count: 1, leases: [{ id: lease, keyCount: 1 }] });
    const ended = await consoleCall(follower.adminAddress, "revoke-lease", { id: lease });
    expect(ended.body).toEqual({ changed: true });
    expect(await consoleCall(leader.adminAddress, "locks")).toMatchObject({ body: { queues: [] } });
    await lock?.release();
  });

  it("shows the state of schedules", async () => {
    await using client = leader.client();
    const work = () => {
      throw new Error("no such table");
    };
    const job = schedule(client, "clean up", "* * * * * *", work, { onError: () => undefined });
    const listed = async () => (await consoleCall(follower.adminAddress, "schedules")).body;
    await expect.poll(listed).toMatchObject({
      schedules: [{ name: "clean up", cron: "* * * * * *", timezone: "UTC", state: "failed" }],
    });
    await job.close();
  });

  it("pages through failed jobs, and retries one through a follower", async () => {
    await using client = leader.client();
    const jobs = queue(client, "mails");
    await addFailed(jobs, ["job0"]);
    const call = async (path: string, fields: object) =>
      (await consoleCall(follower.adminAddress, path, fields)).body;
    const leases = await client.leases();
    expect(await call("retry-job", { name: "mails", id: "job0" })).toEqual({ changed: true });
    expect((await jobs.get("job0"))?.state).toBe("waiting");
    expect(leases).toEqual(expect.arrayContaining([...(await client.leases())]));
    expect(await call("retry-job", { name: "mails", id: "none" })).toEqual({ changed: false });
    expect(await call("retry-job", { name: "", id: "a" })).toMatchObject({
      code: "INVALID_REQUEST",
    });
  });
});

const job = { name: "mails", id: "none" };

/** The access level and sample arguments of each call. `open` calls reveal nothing about keys. */
const CALLS: Readonly<Record<string, readonly ["open" | "user" | "keys" | "root", object]>> = {
  session: ["open", {}],
  overview: ["open", {}],
  health: ["open", {}],
  login: ["open", { user: "alice", password: "a" }],
  keys: ["keys", { prefix: base64("team/") }],
  key: ["keys", { key }],
  folder: ["keys", { prefix: base64("team/") }],
  space: ["keys", { prefix: base64("team/") }],
  compact: ["root", {}],
  watch: ["keys", { prefix: base64("team/"), revision: 0 }],
  leases: ["user", {}],
  locks: ["root", {}],
  "break-lock": ["root", { kind: "lock", name: "none", token: 1 }],
  schedules: ["root", {}],
  "queue-list": ["root", {}],
  queue: ["root", job],
  "queue-history": ["root", job],
  "queue-failures": ["root", job],
  "search-jobs": ["root", { ...job, text: "a" }],
  job: ["root", job],
  "job-output": ["root", job],
  "retry-job": ["root", job],
  "run-job": ["root", job],
  "cancel-job": ["root", job],
  "remove-job": ["root", job],
  "retry-jobs": ["root", job],
  "run-jobs": ["root", job],
  "end-backoffs": ["root", job],
  "retry-failure": ["root", { ...job, failure: "f-0123456789ab" }],
  "run-failure": ["root", { ...job, failure: "f-0123456789ab" }],
  "cancel-jobs": ["root", { ...job, state: "delayed" }],
  "remove-jobs": ["root", { ...job, state: "completed" }],
  "pause-queue": ["root", job],
  "send-signal": ["root", { ...job, signal: "go", value: "" }],
  "post-message": ["root", { ...job, value: "" }],
  "retry-from-step": ["root", { ...job, fromStep: "a" }],
  "scheduling-queues": ["user", {}],
  "queue-schedules": ["root", job],
  "pause-schedule": ["root", job],
  "remove-schedule": ["root", job],
  "run-schedule": ["root", { name: "none" }],
  put: ["keys", { key, value: key, modRevision: 0 }],
  delete: ["keys", { key, modRevision: 1 }],
  "revoke-lease": ["user", { id: 123_456 }],
  "transfer-leadership": ["root", { id: 99 }],
  "remove-member": ["root", { id: 99, version: 0 }],
  processes: ["root", {}],
};

const ALLOWED = {
  anonymous: ["open"],
  bob: ["open", "user"],
  alice: ["open", "user", "keys"],
  root: ["open", "user", "keys", "root"],
} as const;

describe("the console with authentication", () => {
  const tokens = new Map<string, Readonly<Record<string, string>>>([["anonymous", {}]]);

  beforeAll(async () => {
    const { auth } = leader;
    await auth.addUser("root", { password: "r" });
    await auth.grantRole("root", "root");
    for (const [user, password, keys] of [
      ["alice", "a", "team/"],
      ["bob", "b", "other/"],
    ] as const) {
      await auth.addUser(user, { password });
      await auth.addRole(user);
      await auth.grantPermission(user, "readwrite", { prefix: keys });
      await auth.grantRole(user, user);
    }
    await auth.enable();
    // A node issues tokens only after applying `enable`. This read waits for that.
    await follower.client().get("k", { consistency: "linearizable" });
    for (const user of ["root", "alice", "bob"]) {
      // The follower may not know the user yet, so it catches up before responding.
      const given = { user, password: user.slice(0, 1) };
      const { body } = await consoleCall(follower.adminAddress, "login", given);
      tokens.set(user, { authorization: `Bearer ${body.token}` });
    }
  });

  it("lists an access level for every API call", () => {
    const paths = [...callsOf(undefined as unknown as Overview).keys()];
    expect(Object.keys(CALLS).map((path) => `/api/${path}`)).toEqual(paths);
  });

  it.each(Object.keys(ALLOWED) as (keyof typeof ALLOWED)[])(
    "enforces the permissions of %s on both leader and follower",
    async (user) => {
      const allowed: readonly string[] = ALLOWED[user];
      for (const { adminAddress } of [leader, follower]) {
        const refused: Record<string, unknown> = {};
        for (const [path, [right, fields]] of Object.entries(CALLS)) {
          const { body } = await consoleCall(adminAddress, path, fields, tokens.get(user));
          const code = body.code;
          const isDenial = code === "UNAUTHENTICATED" || code === "PERMISSION_DENIED";
          if (isDenial) refused[path] = code;
          expect([path, isDenial]).toEqual([path, !allowed.includes(right)]);
        }
        const codes = new Set(Object.values(refused));
        const expected = { anonymous: ["UNAUTHENTICATED"], root: [] }[user as "root"];
        expect([...codes]).toEqual(expected ?? ["PERMISSION_DENIED"]);
      }
    },
  );

  it("names queues in the overview only to users who may read them", async () => {
    await queue(leader.client(), "secret").add(null);
    const overviewOf = async (user: string) =>
      JSON.stringify((await consoleCall(leader.adminAddress, "health", {}, tokens.get(user))).body);
    expect(await overviewOf("root")).toContain('"name":"secret"');
    for (const user of ["anonymous", "alice"])
      expect(await overviewOf(user)).not.toContain('"secret"');
    expect(await overviewOf("alice")).toContain("The queues were not checked");
  });

  it("lets a user who may only read a queue see it, but change nothing", async () => {
    const { auth } = leader;
    await auth.grantPermission("bob", "read", { prefix: "_coordination/jobs/readable/" });
    const jobs = queue(leader.client(), "readable");
    await jobs.add(null, { id: "a" });
    await jobs.schedule("a", "0 0 1 1 *", null);
    const fields = {
      name: "readable",
      id: "a",
      state: "waiting",
      paused: true,
      signal: "go",
      text: "a",
      value: "",
    };
    const call = (path: string) =>
      consoleCall(leader.adminAddress, path, fields, tokens.get("bob"));
    expect((await call("job")).body).toMatchObject({ job: { reason: { kind: "no-worker" } } });
    for (const path of ["job-output", "queue-failures", "search-jobs", "queue-schedules"])
      expect((await call(path)).status, path).toBe(200);
    expect((await call("scheduling-queues")).body).toEqual([]);
    const changes = ["cancel-job", "remove-jobs", "pause-queue", "send-signal", "post-message"];
    for (const path of [...changes, "pause-schedule", "remove-schedule"])
      expect((await call(path)).body, path).toMatchObject({
        code: "PERMISSION_DENIED",
        outcome: "rejected",
      });
    expect(await jobs.status()).toMatchObject({ isPaused: false, counts: { waiting: 1 } });
  });

  it("rejects a wrong password or forged token without echoing it", async () => {
    const at = leader.adminAddress;
    const wrong = await consoleCall(at, "login", { user: "alice", password: "guessed" });
    expect(wrong).toMatchObject({ status: 401, body: { code: "UNAUTHENTICATED" } });
    expect(JSON.stringify(wrong.body)).not.toContain("guessed");
    const forged = await consoleCall(at, "keys", {}, { authorization: "Bearer de1.secret.x" });
    expect(forged.status).toBe(401);
    expect(JSON.stringify(forged.body)).not.toContain("secret");
  });

  it("ends a watch when permission for its keys is revoked", async () => {
    const fields = { prefix: base64("team/"), revision: leader.localNode.status().revision };
    const response = await consoleFetch(leader.adminAddress, "watch", fields, tokens.get("alice"));
    await leader.client().put("team/rate", "seen");
    const text = response.text();
    await leader.auth.revokeRole("alice", "alice");
    await leader.client().put("team/rate", "unseen");
    const events = await text;
    expect(events).toContain(base64("seen"));
    expect(events).not.toContain(base64("unseen"));
    expect(events).toContain('event: end\ndata: {"code":"PERMISSION_DENIED"');
  });
});
