import type { SurfaceList } from "./frozen-list.ts";
import { shapeOf } from "./json-shape.ts";
import { factsOf } from "./pages.ts";

const probes = [
  "/version",
  "/health",
  "/health?serializable=true",
  "/livez",
  "/livez/serializable_read",
  "/readyz",
  "/readyz/data_corruption",
  "/readyz/linearizable_read",
  "/readyz/non_learner",
  "/readyz/serializable_read",
  "/metrics",
];

const base64 = (text: string): string => Buffer.from(text).toString("base64");
const [key, value, name] = ["key", "value", "name"].map(base64);
const password = "a good password";
const timeoutMs = 30_000;

/** The parts of earlier responses that later requests need. */
interface Responses {
  [path: string]:
    | { readonly key?: string; readonly leader?: object; readonly token?: string }
    | undefined;
}

type Request = readonly [path: string, body?: object | ((earlier: Responses) => object)];

/**
 * Every route of the gateway, ordered so that earlier requests create the state that later ones
 * need. Membership changes are sent without a member: their JSON error still differs from the plain
 * 404 of a missing route.
 */
const requests: readonly Request[] = [
  ["lease/grant", { ID: 1, TTL: 600 }],
  ["kv/put", { key, value }],
  ["kv/put", { key, value, lease: 1, prev_kv: true }],
  ["kv/range", { key }],
  ["kv/txn", { compare: [{ key, target: "VALUE", value }], success: [{ request_range: { key } }] }],
  ["watch", { create_request: { key } }],
  ["lease/keepalive", { ID: 1 }],
  ["lease/timetolive", { ID: 1, keys: true }],
  ["kv/lease/timetolive", { ID: 1 }],
  ["lease/leases"],
  ["kv/lease/leases"],
  ["lock/lock", { name, lease: 1 }],
  ["lock/unlock", (earlier) => ({ key: earlier["lock/lock"]?.key })],
  ["election/campaign", { name, lease: 1, value }],
  ["election/proclaim", (earlier) => ({ leader: earlier["election/campaign"]?.leader, value })],
  ["election/leader", { name }],
  ["election/observe", { name }],
  ["election/resign", (earlier) => ({ leader: earlier["election/campaign"]?.leader })],
  ["kv/deleterange", { key, prev_kv: true }],
  ["kv/compaction", { revision: 2 }],
  ["lease/revoke", { ID: 1 }],
  ["kv/lease/revoke", { ID: 1 }],
  ["cluster/member/list"],
  ["cluster/member/add"],
  ["cluster/member/update"],
  ["cluster/member/promote"],
  ["cluster/member/remove"],
  ["maintenance/alarm"],
  ["maintenance/defragment"],
  ["maintenance/hash"],
  ["maintenance/snapshot"],
  ["maintenance/status"],
  ["maintenance/transfer-leadership"],
  ["auth/role/add", { name: "readers" }],
  ["auth/role/grant", { name: "readers", perm: { permType: "READWRITE", key } }],
  ["auth/role/get", { role: "readers" }],
  ["auth/role/list"],
  ["auth/role/revoke", { role: "readers", key }],
  ["auth/user/add", { name: "guest", options: { no_password: true } }],
  ["auth/user/grant", { user: "guest", role: "readers" }],
  ["auth/user/get", { name: "guest" }],
  ["auth/user/list"],
  ["auth/user/revoke", { name: "guest", role: "readers" }],
  ["auth/user/delete", { name: "guest" }],
  ["auth/role/delete", { role: "readers" }],
  ["auth/user/add", { name: "root", password: "the first password" }],
  ["auth/user/changepw", { name: "root", password }],
  ["auth/user/grant", { user: "root", role: "root" }],
  ["auth/enable"],
  ["auth/authenticate", { name: "root", password }],
  ["auth/status"],
  ["auth/disable"],
];

/** Records the responses of the etcd HTTP API of a node: probes, metrics and JSON gateway. */
export async function readEtcdGateway(address: string): Promise<SurfaceList> {
  const found: Record<string, readonly string[]> = {};
  for (const path of probes) {
    found[`GET ${path}`] = await factsOf(await fetch(`http://${address}${path}`));
  }
  const metrics = await (await fetch(`http://${address}/metrics`)).text();
  found["GET /metrics, metrics"] = (metrics.match(/(?<=^# TYPE ).*/gm) ?? []).filter(
    // Some of these exist only on Linux, which the check of the admin port's metrics allows for.
    (metric) => !metric.startsWith("process_"),
  );

  const earlier: Responses = {};
  const post = async (path: string, body: object): Promise<unknown> => {
    const token = earlier["auth/authenticate"]?.token;
    const response = await fetch(`http://${address}${path}`, {
      method: "POST",
      headers: token === undefined ? {} : { authorization: token },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(timeoutMs),
    });
    const isJson = response.headers.get("content-type")?.startsWith("application/json");
    const message = isJson ? await firstMessage(response) : await response.text();
    const entry = `POST ${path}`;
    found[entry in found ? `${entry}, again` : entry] = [
      `status ${response.status}`,
      ...shapeOf(message),
    ];
    return message;
  };
  await post("/v3beta/kv/range", { key });
  for (const [path, body = {}] of requests) {
    const message = await post(`/v3/${path}`, typeof body === "function" ? body(earlier) : body);
    earlier[path] = message as Responses[string];
  }
  return found;
}

/** A unary response, or the first line of a stream, which may never end. */
async function firstMessage(response: Response): Promise<unknown> {
  let text = "";
  for await (const chunk of response.body!) {
    text += Buffer.from(chunk as Uint8Array).toString();
    if (text.includes("\n")) break;
  }
  return JSON.parse(text.split("\n")[0]!);
}
