/**
 * Tests a node with the etcd3 npm package, and prints the result of each check:
 *
 *     node node-main.mjs HOST:PORT
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createRequire } from "node:module";

const [endpoint = ""] = process.argv.slice(2);
const { Etcd3 } = createRequire(import.meta.url)("etcd3");
const client = new Etcd3({ hosts: `http://${endpoint}` });

const rules = {
  async "keys are written together, and found by their prefix"() {
    const { succeeded } = await client
      .if("n/1", "Create", "==", 0)
      .then(client.put("n/1").value("a"), client.put("n/2").value("b"))
      .commit();
    assert.ok(succeeded);
    assert.deepEqual(await client.getAll().prefix("n/").strings(), { "n/1": "a", "n/2": "b" });
  },

  async "a watch sees the deletion of a revoked lease's key"() {
    const watcher = await client.watch().prefix("n/leased").create();
    const lease = client.lease(30);
    await lease.put("n/leased").value("c");
    const deleted = once(watcher, "delete");
    await lease.revoke();
    await deleted;
    await watcher.cancel();
  },

  async "a lock admits one holder at a time"() {
    let entered = 0;
    const enter = async () => {
      entered += 1;
    };
    const first = await client.lock("n/lock").acquire();
    await assert.rejects(client.lock("n/lock").do(enter));
    await first.release();
    await client.lock("n/lock").do(enter);
    assert.equal(entered, 1);
  },

  async "an election reports its leader"() {
    const election = client.election("n/election");
    const observer = await election.observe();
    const campaign = election.campaign("me");
    await once(campaign, "elected");
    assert.equal(await election.leader(), "me");
    await campaign.resign();
    await observer.cancel();
  },

  async "a user can do only what its role allows"() {
    const root = await client.user("root").create("secret");
    await root.addRole("root");
    const reader = await client.user("reader").create("word");
    const role = await client.role("readers").create();
    await role.grant({ permission: "Read", range: client.range({ prefix: "n/" }) });
    await reader.addRole("readers");
    await client.auth.authEnable();
    const [own, admin] = [
      { username: "reader", password: "word" },
      { username: "root", password: "secret" },
    ].map((auth) => new Etcd3({ hosts: `http://${endpoint}`, auth }));
    try {
      assert.equal(await own.get("n/1"), "a");
      await assert.rejects(own.put("n/1").value("x"), /permission denied/);
      await assert.rejects(client.get("n/1"), /user name is empty/);
    } finally {
      await admin.auth.authDisable();
      own.close();
      admin.close();
    }
  },
};

for (const [name, rule] of Object.entries(rules)) {
  let problem = null;
  try {
    await rule();
  } catch (error) {
    problem = error instanceof Error ? error.stack : String(error);
  }
  process.stdout.write(`${JSON.stringify({ name, problem })}\n`);
}
client.close();
