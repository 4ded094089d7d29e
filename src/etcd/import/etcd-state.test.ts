import { expect, it } from "vitest";
import { Bed } from "../../../test/etcd/bed.ts";
import { checkedBytes, savedSnapshot } from "../../../test/etcd/saved-snapshot.ts";
import { Auth, KV, Lease, Permission_Type as Type } from "../../wire/proto/etcd.ts";
import { planEtcdFile } from "../snapshot/etcd-file.ts";
import { readEtcdState } from "./etcd-state.ts";

it("reads back everything in a snapshot except the passwords", async () => {
  const bed = await Bed.start();
  const key = Buffer.from("key");
  await bed.ask(Lease.method.leaseGrant, { ID: -7n, TTL: 60n });
  for (const value of [Buffer.from("1"), Buffer.from("2")]) {
    await bed.ask(KV.method.put, { key, value, lease: -7n });
  }
  await bed.ask(KV.method.put, { key: Buffer.from("gone") });
  await bed.ask(KV.method.deleteRange, { key: Buffer.from("gone") });
  await bed.ask(Auth.method.roleAdd, { name: "reader" });
  const ranges = [
    { permType: Type.READ, key, rangeEnd: Buffer.from("kez") },
    { permType: Type.WRITE, key },
    { permType: Type.READWRITE, key, rangeEnd: Uint8Array.of(0) },
  ];
  for (const perm of ranges) {
    await bed.ask(Auth.method.roleGrantPermission, { name: "reader", perm });
  }
  await bed.ask(Auth.method.userAdd, { name: "jörg", options: { noPassword: true } });
  await bed.ask(Auth.method.userGrantRole, { user: "jörg", role: "reader" });

  const state = readEtcdState(checkedBytes(await savedSnapshot(bed)));
  const { store } = bed.running;
  expect(state.revision).toBe(store.revision);
  const [lease] = state.leases;
  expect(lease).toMatchObject({ alias: -7n, ttlMs: 60_000 });
  const numbers = { createRevision: 2, modRevision: 3, version: 2, lease: lease?.id };
  expect([...state.records]).toEqual([["key", { value: Uint8Array.of(50), ...numbers }]]);
  expect(state.auth.roles.get("reader")).toEqual(store.auth.roles.get("reader"));
  expect([...state.auth.users.values()]).toMatchObject([
    { roles: ["reader"], password: Uint8Array.of() },
  ]);
  expect([...state.auth.users.keys()]).toEqual([...store.auth.users.keys()]);
});

it("reads back the logins on request, and refuses a file that lacks them", async () => {
  const bed = await Bed.start();
  await bed.ask(Auth.method.userAdd, { name: "root", password: "secret" });
  await bed.ask(Auth.method.userGrantRole, { user: "root", role: "root" });
  await bed.ask(Auth.method.authEnable, {});
  const { auth } = bed.running.store;
  const planning = planEtcdFile(bed.running.store.view());
  let part = planning.next();
  while (!part.done) part = planning.next();
  const file = Buffer.concat([...part.value.pieces()]);
  const read = () =>
    readEtcdState(
      { size: file.length, read: (at, length) => file.subarray(at, at + length) },
      { withLogins: true },
    );
  expect(read().auth).toMatchObject({ enabled: true, users: auth.users, tokenKey: { length: 0 } });
  // Version 0.3.0 wrote no such bucket.
  file.write("d-enginf", file.lastIndexOf("d-engine"));
  expect(read).toThrow(/1 users but no passwords.*etcd import/);
});
