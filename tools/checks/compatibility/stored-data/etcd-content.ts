import type { Login } from "./stored-nodes.ts";

const password = "correct horse";
const ttlSeconds = 10 * 24 * 3_600;
/** Deeper than d-engine's own API allows. */
const txnDepth = 20;
/** Lease ids outside d-engine's own range, which it stores as aliases. */
const leaseIds = {
  first: { kept: "7587869165423423423", revoked: "7587869165423423424" },
  second: { kept: "-42", revoked: "-43" },
} as const;

const base64 = (text: string): string => Buffer.from(text).toString("base64");
const everyKey = { key: base64("\0"), range_end: base64("\0") };

/** The fields of the gateway's responses that are used here. */
interface Response {
  readonly header?: { readonly revision: string };
  readonly token?: string;
  readonly member?: { readonly ID: string };
  readonly kvs?: readonly Readonly<Record<string, string>>[];
  readonly leases?: readonly { readonly ID: string }[];
  readonly users?: readonly string[];
  readonly roles?: readonly string[];
  readonly perm?: readonly object[];
  readonly grantedTTL?: string;
  readonly keys?: readonly string[];
}

type Post = (path: string, body?: object) => Promise<Response>;

/** Calls the JSON gateway of a node, and rejects on any error. */
function gateway(address: string, token?: string): Post {
  return async (path, body = {}) => {
    const response = await fetch(`http://${address}/v3/${path}`, {
      method: "POST",
      headers: { connection: "close", ...(token && { authorization: token }) },
      body: JSON.stringify(body),
    });
    if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`);
    return (await response.json()) as Response;
  };
}

/**
 * Writes leases, members and users through the etcd API, then enables authentication. Writes in two
 * halves, so that a snapshot taken `between` them and the log after it each hold every kind of record.
 */
export async function fillThroughEtcd(
  address: string,
  unusedAddress: string,
  between: () => Promise<unknown>,
): Promise<Login[]> {
  const post = gateway(address);
  await writeHalf(post, "first", unusedAddress);
  await between();
  await writeHalf(post, "second", unusedAddress);
  await post("auth/user/add", { name: "root", password });
  await post("auth/user/grant", { user: "root", role: "root" });
  // The last change must be a put of a surviving key; see `eventsBetween`.
  await post("kv/put", { key: base64("last"), value: base64("one") });
  await post("auth/enable");
  return [{ credentials: { user: "first", password }, writes: "first/new", mayNotWrite: "last" }];
}

async function writeHalf(
  post: Post,
  half: keyof typeof leaseIds,
  unusedAddress: string,
): Promise<void> {
  for (const [name, ID] of Object.entries(leaseIds[half])) {
    await post("lease/grant", { ID, TTL: ttlSeconds });
    await post("kv/put", { key: base64(`${half}/${name}`), value: base64("bound"), lease: ID });
  }
  // The revoked lease's alias remains in its key's history.
  await post("lease/revoke", { ID: leaseIds[half].revoked });
  await post("kv/put", { key: base64(`${half}/kept`), value: base64("again"), ignore_lease: true });
  await post("lock/lock", { name: base64(`${half}/lock`), lease: leaseIds[half].kept });
  await post("kv/txn", nested(txnDepth, { key: base64(`${half}/deep`), value: base64("inside") }));
  // Adding a member reserves its id, which stays reserved after the removal.
  const learner = { peerURLs: [`http://${unusedAddress}`], isLearner: true };
  const { member } = await post("cluster/member/add", learner);
  await post("cluster/member/remove", { ID: member?.ID });
  const perm = { permType: "READWRITE", key: base64(`${half}/`), range_end: base64(`${half}0`) };
  await post("auth/role/add", { name: half });
  await post("auth/role/grant", { name: half, perm });
  await post("auth/user/add", { name: half, password });
  await post("auth/user/grant", { user: half, role: half });
}

function nested(depth: number, put: object): object {
  const step = depth === 1 ? { request_put: put } : { request_txn: nested(depth - 1, put) };
  return { success: [step] };
}

/** Reads every revision of a store written by `fillThroughEtcd`, through the etcd API. */
export async function readEtcdContent(address: string): Promise<object> {
  const { token } = await gateway(address)("auth/authenticate", { name: "root", password });
  const post = gateway(address, token);
  const newest = Number((await post("kv/range", everyKey)).header?.revision);
  const keys: Record<number, string[]> = {};
  for (let revision = 1; revision <= newest; revision++) {
    const { kvs = [] } = await post("kv/range", { ...everyKey, revision });
    keys[revision] = kvs.map(
      ({ key = "", lease = "0" }) => `${Buffer.from(key, "base64")}, lease ${lease}`,
    );
  }
  const leases: Record<string, unknown> = {};
  for (const { ID } of (await post("lease/leases")).leases ?? []) {
    const status = await post("lease/timetolive", { ID, keys: true });
    leases[ID] = { grantedTTL: status.grantedTTL, keys: status.keys?.slice().sort() };
  }
  const users: Record<string, unknown> = {};
  for (const name of (await post("auth/user/list")).users ?? []) {
    users[name] = (await post("auth/user/get", { name })).roles;
  }
  const roles: Record<string, unknown> = {};
  for (const role of Object.keys(leaseIds))
    roles[role] = (await post("auth/role/get", { role })).perm;
  return { keys, leases, users, roles };
}
