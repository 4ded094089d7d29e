// @group processes
import { createServer, type Server } from "node:net";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { sessionNumberOf } from "../../../src/client/protocol/wire-errors.ts";
import { callsOf } from "../../../src/console/api/calls.ts";
import type { Overview } from "../../../src/console/cluster/overview.ts";
import { ROUTES } from "../../../src/etcd/json/routes.ts";
import { identityHeaders } from "../../../src/member/node/members/handshake.ts";
import { decodeSessionResponse } from "../../../src/wire/codec/session-response-decoder.ts";
import { Slab } from "../../../src/wire/codec/slab.ts";
import * as etcd from "../../../src/wire/proto/etcd.ts";
import { create, fromBinary, kvService, session, toBinary } from "../../../src/wire/proto/index.ts";
import { consoleCall } from "../../host/console-call.ts";
import {
  declaredMethods,
  KEY,
  LEASE,
  type MethodRow,
  methodTable,
  PUT_COMMAND,
  type Right,
  SESSION_OPERATIONS,
  VALUE,
} from "../access/method-table.ts";
import {
  enableAuth,
  type FullNode,
  freeAddress,
  leaderOf,
  startFullNode,
  stateOf,
  tokenOf,
} from "../access/node-with-users.ts";
import { disclosedBy, type Outcome, rawCall } from "../access/raw-call.ts";
import { authChange } from "../auth-changes.ts";

const stranger = { nodeId: 9, instanceId: "9".repeat(32), address: await freeAddress() };
const rows = methodTable({ ...stranger, clusterId: "c".repeat(32) });

/** Rights in ascending order. */
const LEVELS = ["anonymous", "user", "keys", "root"] as const;
type Level = (typeof LEVELS)[number];

interface Caller {
  readonly name: string;
  readonly level: Level;
  readonly token: (node: FullNode) => string | undefined;
}

const callers: readonly Caller[] = [
  { name: "no token", level: "anonymous", token: () => undefined },
  { name: "a malformed token", level: "anonymous", token: () => "x" },
  {
    name: "an expired token",
    level: "anonymous",
    token: (at) => tokenOf(at, "root", { lifetimeMs: -1 }),
  },
  {
    name: "a token from another cluster",
    level: "anonymous",
    token: (at) => tokenOf(at, "root", { clusterId: "other" }),
  },
  {
    name: "a forged token",
    level: "anonymous",
    token: (at) => tokenOf(at, "root").replace(/.{43}$/, "A".repeat(43)),
  },
  { name: "a token of a deleted user", level: "anonymous", token: (at) => tokenOf(at, "carol") },
  {
    name: "a user with permission for other keys",
    level: "user",
    token: (at) => tokenOf(at, "bob"),
  },
  {
    name: "a user with permission for the keys",
    level: "keys",
    token: (at) => tokenOf(at, "alice"),
  },
  { name: "root", level: "root", token: (at) => tokenOf(at, "root") },
];

function allows(right: Right, level: Level): boolean {
  if (typeof right === "object") return true;
  return right !== "member" && LEVELS.indexOf(level) >= LEVELS.indexOf(right);
}

function authorization(token: string | undefined): Record<string, string> {
  return token === undefined ? {} : { authorization: `Bearer ${token}` };
}

async function putKey(node: FullNode): Promise<void> {
  const request = create(etcd.PutRequestSchema, { key: KEY, value: VALUE, lease: LEASE });
  const bytes = toBinary(etcd.PutRequestSchema, request);
  expect(await rawCall(node.address, "etcdserverpb.KV/Put", bytes)).toMatchObject({ status: "OK" });
}

/** A single node with users, data and no cluster secret, as in the documentation. */
async function startWithData(): Promise<FullNode> {
  const node = await startFullNode();
  await leaderOf([node]);
  const grant = create(etcd.LeaseGrantRequestSchema, { ID: LEASE, TTL: 600n });
  await rawCall(
    node.address,
    "etcdserverpb.Lease/LeaseGrant",
    toBinary(etcd.LeaseGrantRequestSchema, grant),
  );
  await putKey(node);
  await node.node.auth.change(authChange("addUser", { user: "victim" }));
  await node.node.auth.change(authChange("addRole", { role: "spare" }));
  await node.node.auth.change(authChange("grantRole", { user: "victim", role: "spare" }));
  await enableAuth(node);
  return node;
}

/** Every call also claims to come from a member, which must not grant it any access. */
function callGrpc(
  node: FullNode,
  at: number,
  token: string | undefined,
  wake = false,
): Promise<Outcome> {
  const { clusterId } = node.node.identity;
  const { name, method, request } = methodTable({ ...stranger, clusterId })[at]!;
  const identity = { ...stranger, clusterId, featureLevel: 12 } as Parameters<
    typeof identityHeaders
  >[0];
  const isSilent = wake && name.endsWith("RaftClientService/Watch");
  return rawCall(node.address, name, request, {
    headers: { ...identityHeaders(identity), ...authorization(token) },
    keepOpen: method.methodKind === "bidi_streaming",
    until: (message) => method.methodKind !== "unary" && refusalIn(name, message) !== "pending",
    // This watch sends nothing until a key changes.
    onAccepted: () => void (isSilent && node.node.write(PUT_COMMAND)),
  });
}

/** Returns the auth error in a message. Multi-request streams reject each request in-band. */
function refusalIn(name: string, message: Buffer): string | undefined {
  const nameOf = (code: number): string | undefined =>
    (["UNAUTHENTICATED", "PERMISSION_DENIED"] as const).find(
      (one) => sessionNumberOf(one) === code,
    );
  if (name.endsWith("KvService/Watch")) {
    const { response } = fromBinary(kvService.WatchStreamResponseSchema, message);
    return response.case === "canceled" ? nameOf(response.value.code) : undefined;
  }
  if (name === "etcdserverpb.Watch/Watch")
    return fromBinary(etcd.WatchResponseSchema, message).cancelReason;
  if (!name.endsWith("/Session")) return undefined;
  const [result] = decodeSessionResponse(message, new Slab()).results;
  if (result === undefined) return "pending";
  return result.kind === "failure" ? nameOf(result.code) : undefined;
}

function verdictOf({ name }: MethodRow, { status, details, messages }: Outcome): string {
  const last = messages.at(-1);
  return `${status} ${details} ${last === undefined ? "" : refusalIn(name, last)}`;
}

/** etcd's API has its own codes, and its locks and elections report errors by text alone. */
const unauthenticated = /UNAUTHENTICATED|user name is empty|invalid auth token/;
const denied = /PERMISSION_DENIED|permission denied/;
const notAMember = /is not a recorded member|is not a member yet/;
const anyRefusal = new RegExp(`${unauthenticated.source}|${denied.source}`);

function refusalFor({ right }: MethodRow, level: Level): RegExp {
  if (right === "member") return notAMember;
  return level === "anonymous" ? unauthenticated : denied;
}

function expectNothingDisclosed(node: FullNode, text: string): void {
  const secrets = [KEY, VALUE].map((bytes) => Buffer.from(bytes).toString("base64"));
  for (const secret of [...secrets, "hidden-value", node.node.identity.instanceId]) {
    expect(text).not.toContain(secret);
  }
}

const base64Key = Buffer.from(KEY).toString("base64");
const change = { key: base64Key, value: "eA==", modRevision: 2 };
const job = { name: "mail", id: "1" };

/** The console's API. A `filtered` list shows users only what they may read. */
const consoleRows: Readonly<Record<string, { right: Right; fields?: object; filtered?: true }>> = {
  session: { right: { public: "the page must know whether to show the login form" } },
  overview: { right: { public: "exposes only counts, like the metrics" } },
  login: { right: { public: "needed to log in" }, fields: { user: "root", password: "guess" } },
  keys: { right: "keys", fields: { prefix: "aw==", after: "" } },
  key: { right: "keys", fields: { key: base64Key } },
  watch: { right: "keys", fields: { prefix: "aw==", revision: 1 } },
  leases: { right: "keys", filtered: true },
  locks: { right: "root" },
  processes: { right: "root" },
  schedules: { right: "root" },
  health: { right: { public: "leaves out what the caller may not read" } },
  folder: {
    right: "keys",
    fields: { prefix: "aw==", after: "", recursive: true, hideInternal: false },
  },
  space: { right: "keys", fields: { prefix: "aw==", totalsOnly: false } },
  compact: { right: "root" },
  "break-lock": { right: "root", fields: { kind: "lock", name: "a", token: 1 } },
  "run-schedule": { right: "root", fields: { name: "a" } },
  "queue-list": { right: "root" },
  queue: { right: "root", fields: job },
  "queue-history": { right: "root", fields: job },
  "queue-failures": { right: "root", fields: job },
  "search-jobs": { right: "root", fields: { ...job, text: "a" } },
  job: { right: "root", fields: job },
  "job-output": { right: "root", fields: job },
  "retry-job": { right: "root", fields: job },
  "run-job": { right: "root", fields: job },
  "cancel-job": { right: "root", fields: job },
  "remove-job": { right: "root", fields: job },
  "retry-jobs": { right: "root", fields: job },
  "run-jobs": { right: "root", fields: job },
  "end-backoffs": { right: "root", fields: job },
  "retry-failure": { right: "root", fields: { ...job, failure: "f-0123456789ab" } },
  "run-failure": { right: "root", fields: { ...job, failure: "f-0123456789ab" } },
  "cancel-jobs": { right: "root", fields: { ...job, state: "delayed" } },
  "remove-jobs": { right: "root", fields: { ...job, state: "failed" } },
  "pause-queue": { right: "root", fields: { ...job, paused: true } },
  "send-signal": { right: "root", fields: { ...job, signal: "go", value: "" } },
  "post-message": { right: "root", fields: { ...job, value: "" } },
  "retry-from-step": { right: "root", fields: { ...job, fromStep: "a" } },
  "scheduling-queues": { right: { public: "leaves out what the caller may not read" } },
  "queue-schedules": { right: "root", fields: job },
  "pause-schedule": { right: "root", fields: { ...job, paused: true } },
  "remove-schedule": { right: "root", fields: job },
  put: { right: "keys", fields: change },
  delete: { right: "keys", fields: change },
  "revoke-lease": { right: "keys", fields: { id: Number(LEASE) } },
  "transfer-leadership": { right: "root", fields: { id: 1 } },
  "remove-member": { right: "root", fields: { id: 1, version: 0 } },
};

let strangerPort: Server;

beforeAll(async () => {
  strangerPort = createServer((socket) => socket.destroy());
  const port = Number(stranger.address.split(":")[1]);
  await new Promise<void>((resolve) => strangerPort.listen(port, "127.0.0.1", resolve));
});

afterAll(() => void strangerPort.close());

describe("the access control table", () => {
  it("covers every method of every service", () => {
    expect([...new Set(rows.map(({ name }) => name))].sort()).toEqual(
      [...declaredMethods()].sort(),
    );
  });

  it("covers every kind of operation on an operation stream", () => {
    const kinds = session.OperationSchema.oneofs[0]?.fields.map(({ localName }) => localName);
    expect([...SESSION_OPERATIONS.map((kind) => kind.case), "cancel"].sort()).toEqual(
      kinds?.sort(),
    );
  });

  it("covers every console call", () => {
    const paths = [...callsOf({} as Overview).keys()];
    expect(
      Object.keys(consoleRows)
        .map((name) => `/api/${name}`)
        .sort(),
    ).toEqual(paths.sort());
  });
});

it("the control service, which has full access, is not served on the network", async () => {
  await using node = await leaderOf([await startFullNode()]);
  const outcome = await rawCall(
    node.address,
    "d_engine.local.v1.ControlService/Call",
    new Uint8Array(),
  );
  expect(outcome.status).toBe("UNIMPLEMENTED");
});

it("an anonymous caller cannot change an empty store's revision", async () => {
  await using node = await leaderOf([await startFullNode()]);
  await enableAuth(node);
  const before = stateOf(node);
  for (const at of rows.keys()) await callGrpc(node, at, undefined);
  expect(stateOf(node)).toEqual(before);
});

describe.each(callers)(
  "a node with authentication enabled, called with $name",
  ({ level, token }) => {
    const indexed = rows.map((row, at) => ({ ...row, at }));
    const refused = indexed.filter(({ right }) => !allows(right, level));
    const isPublic = ({ right }: { readonly right: Right }): boolean => typeof right === "object";
    let node: FullNode;
    beforeAll(async () => {
      node = await startWithData();
    });
    afterAll(() => node[Symbol.asyncDispose]());

    async function withoutEffect(call: () => Promise<string>): Promise<void> {
      const before = stateOf(node);
      expectNothingDisclosed(node, await call());
      expect(stateOf(node)).toEqual(before);
    }

    it.each(refused)("rejects $name", (row) =>
      withoutEffect(async () => {
        const outcome = await callGrpc(node, row.at, token(node));
        expect(verdictOf(row, outcome)).toMatch(refusalFor(row, level));
        return disclosedBy(outcome);
      }),
    );

    it.each(indexed.filter(isPublic))("discloses no key in the public method $name", (row) =>
      withoutEffect(async () => {
        const disclosed = disclosedBy(await callGrpc(node, row.at, token(node)));
        expect(disclosed).not.toContain("hidden-key");
        return disclosed;
      }),
    );

    const routes = Object.entries(ROUTES).flatMap(([path, method]) =>
      refused.filter((row) => row.method === method).map((row) => ({ ...row, path })),
    );

    it.each(routes)("rejects $path on the JSON gateway", (row) =>
      withoutEffect(async () => {
        const { input } = row.method;
        const body = JSON.stringify(etcd.toJson(input, fromBinary(input, row.request)));
        const request = { method: "POST", body, headers: authorization(token(node)) };
        const response = await fetch(`http://${node.address}/v3${row.path}`, request);
        // A watch stays open after rejecting a request.
        const reader = response.body!.getReader();
        const text = Buffer.from((await reader.read()).value ?? []).toString();
        await reader.cancel();
        expect(text).toMatch(refusalFor(row, level));
        return text;
      }),
    );

    const consoleCalls = Object.entries(consoleRows).map(([path, row]) => ({ ...row, path }));

    it.each(consoleCalls.filter((row) => isPublic(row) || !allows(row.right, level)))(
      "neither discloses nor changes anything through the console's /api/$path",
      (row) =>
        withoutEffect(async () => {
          const headers = authorization(token(node));
          const { status, body } = await consoleCall(
            node.adminAddress,
            row.path,
            row.fields,
            headers,
          );
          const mayAnswer = isPublic(row) || (row.filtered === true && level !== "anonymous");
          if (!mayAnswer) expect(status).toBe(level === "anonymous" ? 401 : 403);
          return JSON.stringify(body);
        }),
    );

    // These run last because they change the node. They show that the rejections above depend only on
    // the caller.
    it.each(indexed.filter((row) => !isPublic(row) && allows(row.right, level)))(
      "serves $name",
      async (row) => {
        expect(verdictOf(row, await callGrpc(node, row.at, token(node), true))).not.toMatch(
          anyRefusal,
        );
      },
    );
  },
);
