// @group processes
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { nodeChannel } from "../../src/client/connections/default-ports.ts";
import { connect, connectAdmin, connectAuth } from "../../src/client/index.ts";
import { connectAdminLike } from "../../src/client/remote/admin/remote-admin.ts";
import { freePort } from "../../tools/harness/index.ts";
import { base64, consoleCall } from "./console-call.ts";
import { engineIn, temporaryDirectory } from "./engine-in.ts";

const deadlineExceeded = 4;

/** Returns what a member's console first learns about member 1. */
async function firstPollOf(address: string | undefined): Promise<unknown> {
  const headers = { "content-type": "application/json", "x-d-engine-console": "1" };
  const { body } = await fetch(`http://${address}/api/overview`, {
    method: "POST",
    headers,
    body: "{}",
  });
  let events = "";
  for await (const chunk of body!) {
    events += Buffer.from(chunk).toString();
    const entries = (events.match(/\{"id":1,.*?\}/g) ?? []).map((text) => JSON.parse(text));
    const known = entries.find(({ role, problem }) => role !== null || problem !== null);
    if (known !== undefined) return known;
  }
  return undefined;
}

describe("an address that now belongs to another cluster", () => {
  it("fails every call from a client that knows the original cluster's ID", async () => {
    const base = temporaryDirectory();
    const listen = `127.0.0.1:${await freePort()}`;
    const ours = await engineIn(join(base, "ours"), { listen });
    const { clusterId } = ours.identity;
    await using client = await connect([listen], { timeoutMs: 600 });
    await client.put("rate", "ours");
    await ours.close();
    const theirs = await engineIn(join(base, "theirs"), { listen });
    await theirs.client().put("rate", "theirs");
    const both = new RegExp(`${theirs.identity.clusterId}.*${clusterId}`);

    await expect(client.getString("rate")).rejects.toThrow(both);
    await expect(client.put("rate", "ours")).rejects.toMatchObject({ outcome: "rejected" });
    await expect(client.delete("rate")).rejects.toThrow(both);
    await using alike = connectAdminLike(client);
    await expect(alike.status()).rejects.toThrow(both);
    const pinned = { clusterId, timeoutMs: 600 };
    await using admin = connectAdmin([listen], pinned);
    await expect(admin.removeMember(1)).rejects.toThrow(both);
    await using auth = connectAuth([listen], pinned);
    await expect(auth.addUser("root", { password: "a long password" })).rejects.toThrow(both);
    await expect(connect([listen], { ...pinned, readyTimeoutMs: 600 })).rejects.toThrow(both);
    expect(await theirs.client().getString("rate")).toBe("theirs");

    // A client without a cluster ID trusts the first node that responds.
    await using stranger = await connect([listen]);
    expect(await stranger.getString("rate")).toBe("theirs");
  });

  it("gets no call that a member forwards to its old leader", async () => {
    const base = temporaryDirectory();
    const [listen, own] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
    const leader = await engineIn(join(base, "leader"), { listen, etcd: true });
    const joining = { nodeId: 2, listen: own, join: listen, joinAs: "readOnly" } as const;
    const member = await engineIn(join(base, "member"), {
      ...joining,
      adminListen: "127.0.0.1:0",
      console: "full",
      etcd: true,
      requestTimeoutMs: 1_500,
    });
    await member.waitReady();
    await leader.close();
    const theirs = await engineIn(join(base, "theirs"), { listen, etcd: true });

    const calls = [
      member.auth.addRole("ours", { timeoutMs: 1_500 }),
      member.admin.addMember({ id: 7, address: "127.0.0.1:1" }, { timeoutMs: 1_500 }),
    ];
    const channel = nodeChannel(own, { answerBytesMax: -1 });
    onTestFinished(() => channel.close());
    // A PutRequest for the key "k".
    const put = Buffer.from("\n\x01k");
    const [byConsole, byEtcd, polled] = await Promise.all([
      consoleCall(member.adminAddress, "put", { key: base64("k"), modRevision: 0 }),
      new Promise((done) => channel.ask({ path: "/etcdserverpb.KV/Put" }, put, done)),
      firstPollOf(member.adminAddress),
      ...calls.map((call) => expect(call).rejects.toThrow()),
    ]);
    expect(byConsole.status).toBeGreaterThan(500);
    // The member retries until the deadline, which can fall between two attempts or during one.
    expect(byEtcd).toBeOneOf([
      expect.objectContaining({ details: "etcdserver: no leader" }),
      expect.objectContaining({ code: deadlineExceeded }),
    ]);
    expect(polled).toMatchObject({ id: 1, role: null });
    expect(await theirs.client().get("k")).toBeUndefined();
    expect((await theirs.auth.describe()).roles.map(({ name }) => name)).not.toContain("ours");
    expect((await theirs.admin.members()).members).toHaveLength(1);
  });
});
