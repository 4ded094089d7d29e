import { beforeEach, describe, expect, it } from "vitest";
import { Bed } from "../../../test/etcd/bed.ts";
import { plain } from "../../../test/etcd/comparable.ts";
import { resolved } from "../../member/node/driver/testing/outcome.ts";
import { startCluster } from "../../member/node/driver/testing/start-kv-node.ts";
import { Auth, Cluster, KV, Lease } from "../../wire/proto/etcd.ts";

const { method } = Auth;
const key = Buffer.from("a");

/** Returns an error's text without the "etcdserver: " prefix. */
function textOf(told: object): string {
  return "text" in told ? String(told.text).replace("etcdserver: ", "") : "done";
}

describe("user management in the etcd API", () => {
  let bed: Bed;
  const add = (name: string, password: string) => bed.ask(method.userAdd, { name, password });

  beforeEach(async () => {
    const cluster = await startCluster();
    const beds = Bed.ofCluster(cluster.nodes);
    // Use a follower: any member serves these calls.
    bed = beds.find(({ running }) => running !== cluster.leader())!;
  });

  /** Enables authentication with two users: `root`, and `alice`, who may read one key. */
  const guarded = async () => {
    await add("root", "one");
    await bed.ask(method.userGrantRole, { user: "root", role: "root" });
    await add("alice", "two");
    await bed.ask(method.roleAdd, { name: "readers" });
    await bed.ask(method.roleGrantPermission, { name: "readers", perm: { key } });
    await bed.ask(method.userGrantRole, { user: "alice", role: "readers" });
    await bed.ask(method.authEnable, {});
    const as = async (name: string, password: string) => {
      const told = await bed.ask(method.authenticate, { name, password });
      if (!("answer" in told)) throw new Error(told.text);
      return bed.as(told.answer.token);
    };
    return { root: await as("root", "one"), alice: await as("alice", "two") };
  };

  it("adds a user only once when two requests to add it arrive concurrently", async () => {
    const both = [1, 2].map(() => bed.begin(method.userAdd, { name: "a", password: "one" }));
    const told = await resolved(bed.running.clock, Promise.all(both));
    expect(told.map(textOf).sort()).toEqual(["done", "user name already exists"]);
    // Granting a role twice is a no-op, as in etcd.
    await bed.ask(method.userGrantRole, { user: "a", role: "root" });
    expect(textOf(await bed.ask(method.userGrantRole, { user: "a", role: "root" }))).toBe("done");
  });

  it("enables authentication only if a root user can log in", async () => {
    const enable = async () => textOf(await bed.ask(method.authEnable, {}));
    expect(textOf(await bed.ask(method.authenticate, { name: "root", password: "one" }))).toBe(
      "authentication is not enabled",
    );
    expect(await enable()).toBe("root user does not exist");
    await bed.ask(method.userAdd, { name: "root", options: { noPassword: true } });
    expect(await enable()).toBe("root user does not have root role");
    await bed.ask(method.userGrantRole, { user: "root", role: "root" });
    expect(await enable()).toMatch(/^no user with the root role could sign in/);
    await bed.ask(method.userChangePassword, { name: "root", password: "one" });
    expect(await enable()).toBe("done");
  });

  it("limits users to their roles and lets them read their own account", async () => {
    const { root, alice } = await guarded();
    const anonymous = bed.as(undefined);
    expect(textOf(await alice.ask(KV.method.range, { key }))).toBe("done");
    expect(textOf(await alice.ask(KV.method.put, { key }))).toBe("permission denied");
    expect(textOf(await anonymous.ask(KV.method.range, { key }))).toBe("user name is empty");
    expect(textOf(await anonymous.ask(Cluster.method.memberList, {}))).toBe("user name is empty");
    expect(textOf(await alice.ask(Cluster.method.memberList, {}))).toBe("done");
    expect(textOf(await alice.ask(method.userGet, { name: "root" }))).toBe("permission denied");
    expect(plain(await alice.ask(method.userGet, { name: "alice" }))).toMatchObject({
      answer: { roles: ["readers"] },
    });
    expect(textOf(await root.ask(method.userDelete, { name: "root" }))).toBe(
      "invalid auth management",
    );
  });

  it.each([
    { name: "no permission", perm: undefined, text: "permission not given" },
    { name: "an unknown right", perm: { permType: 7, key }, text: "invalid auth management" },
    { name: "no key", perm: {}, text: "invalid auth management" },
  ])("rejects an invalid permission: $name", async ({ perm, text }) => {
    await bed.ask(method.roleAdd, { name: "r" });
    const given = perm === undefined ? {} : { perm };
    expect(textOf(await bed.ask(method.roleGrantPermission, { name: "r", ...given }))).toBe(text);
  });

  it("lists leases only for a user who may read all keys attached to them", async () => {
    const { root, alice } = await guarded();
    const leases = async () => textOf(await alice.ask(Lease.method.leaseLeases, {}));
    await root.ask(Lease.method.leaseGrant, { ID: 5n, TTL: 600n });
    await root.ask(KV.method.put, { key, lease: 5n });
    expect(await leases()).toBe("done");
    await root.ask(KV.method.put, { key: Buffer.from("b"), lease: 5n });
    expect(await leases()).toBe("permission denied");
  });
});
