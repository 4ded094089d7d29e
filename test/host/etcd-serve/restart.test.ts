// @group processes
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Etcd3 } from "etcd3";
import { expect, it } from "vitest";
import { ServeBed } from "./serve-bed.ts";

it("keeps the watch of an etcd3 client whose login is older than its TTL through a restart", async () => {
  await using bed = new ServeBed();
  const { clientUrl, flags } = await bed.member("one");
  const start = () => bed.start([...flags, "--auth-token-ttl=3"]);
  const first = await start();
  const auth = { username: "root", password: "secret-password" };
  // Otherwise a new client would share the connection of an old one, which may be waiting to reconnect.
  const options = { hosts: clientUrl, grpcOptions: { "grpc.use_local_subchannel_pool": 1 } };
  const anonymous = new Etcd3(options);
  bed.defer(() => anonymous.close());
  await anonymous.role("root").create();
  await (await anonymous.user("root").create(auth.password)).addRole("root");
  await anonymous.auth.authEnable();
  const etcd = new Etcd3({ ...options, auth });
  bed.defer(() => etcd.close());
  const heard: string[] = [];
  const watcher = await etcd.watch().key("config").create();
  watcher.on("put", ({ value }) => heard.push(String(value)));
  const signedUntilMs = Date.now() + 3_000;
  const isUsedPastExpiry = async () =>
    (await etcd.get("config")) === null && Date.now() > signedUntilMs;
  await expect.poll(isUsedPastExpiry).toBe(true);

  await first.close();
  await start();
  const writer = new Etcd3({ ...options, auth });
  bed.defer(() => writer.close());
  await writer.put("config").value("new");
  await expect.poll(() => heard).toEqual(["new"]);

  const path = join(bed.folder, "one/lock/logins");
  await expect.poll(() => existsSync(path) && readFileSync(path, "utf8")).toBe("[]");
});
