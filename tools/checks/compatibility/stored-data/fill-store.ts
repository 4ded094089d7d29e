import { setTimeout as pause } from "node:timers/promises";
import type { EmbeddedEngine } from "../../../../src/index.ts";
import { Slab } from "../../../../src/wire/codec/slab.ts";
import { encodeCompareAndSwap } from "../../../../src/wire/codec/write-command-encoder.ts";
import { encodeKvWrite, withSession } from "../../../../src/wire/codec/write-marks.ts";
import type { Login, RepeatableWrite } from "./stored-nodes.ts";

/** Long enough never to expire in a test. Lease time advances only while a node runs. */
const longMs = 10 * 24 * 3_600_000;
const shortMs = 100;
/** Unlike lease time, the wall clock also advances while a fixture sits in the repository. */
const farFuture = new Date("2200-01-01");
const password = "correct horse";

/** Facts about a fixture that cannot be read from its store. */
export interface Notes {
  readonly repeatable: readonly RepeatableWrite[];
  readonly logins: readonly Login[];
}

/**
 * Writes every kind of record, in two halves, so that a snapshot taken `between` them and the log
 * after it each hold every kind.
 */
export async function fillStore(
  engine: EmbeddedEngine,
  between: () => Promise<unknown>,
): Promise<Notes> {
  const session = await openSession(engine);
  await writeKeys(engine, "first");
  await writeLeases(engine, 1_000);
  const logins = await writeUsers(engine, "first");
  const before = await session.swap(1, "seat/1", "free", "mine");
  await between();
  await writeKeys(engine, "second");
  await writeLeases(engine, 2_000);
  logins.push(...(await writeUsers(engine, "second")));
  const behind = await session.swap(2, "seat/2", "free", "mine");
  // The last change must be a put of a surviving key; see `eventsBetween`.
  await engine.client().put("last", "one");
  return { repeatable: [before, behind], logins };
}

async function writeKeys(engine: EmbeddedEngine, half: string): Promise<void> {
  const client = engine.client();
  for (const value of ["1", "2", "3"]) await client.put(`${half}/written thrice`, value);
  await client.put(`${half}/empty`, "");
  await client.put(`${half}/long`, half.repeat(500));
  await client.put(Uint8Array.of(0, ...Buffer.from(half), 0xff), Uint8Array.of(0, 0x80, 0xff));
  await client.put(`${half}/ключ 🔑`, "значение");
  await client.put(`${half}/made anew`, "before");
  await client.delete(`${half}/made anew`);
  await client.put(`${half}/made anew`, "after");
  await client.compareAndSwap(`${half}/swapped`, undefined, "a");
  await client.compareAndSwap(`${half}/swapped`, "a", "b");
  await client.compareAndSwap(`${half}/swapped`, "a", "never");
  for (const name of ["x", "y", "z"]) await client.put(`${half}/range/${name}`, name);
  await client.deleteRange({ prefix: `${half}/range/` });
  await client
    .txn()
    .if({ key: `${half}/swapped`, value: "b" }, { key: { prefix: `${half}/range/` }, count: 0 })
    .then(
      { kind: "put", key: `${half}/txn/1`, value: "together" },
      { kind: "put", key: `${half}/txn/2`, value: "together" },
      { kind: "delete", keys: `${half}/empty` },
      // biome-ignore lint/suspicious/noThenProperty: the name of a transaction's part
      { kind: "txn", then: [{ kind: "put", key: `${half}/txn/3`, value: "nested" }] },
    )
    .commit();
  const { revision } = await client.put(`${half}/compacted up to here`, "");
  if (half === "first") await client.compact(revision - 12);
}

async function writeLeases(engine: EmbeddedEngine, id: number): Promise<void> {
  const client = engine.client();
  await client.grantLease(longMs, { id, keepAlive: false });
  await client.put(`lease/${id}/a`, "bound", { lease: id });
  await client.put(`lease/${id}/b`, "bound", { lease: id });
  await client.put(`lease/${id}/c`, "freed", { lease: id });
  await client.put(`lease/${id}/c`, "freed");
  await client.put(`lease/${id}/own time`, "long", { ttlMs: longMs });
  await client.put(`lease/${id}/b`, "still bound", { keepLease: true });
  const revoked = await client.grantLease(longMs, { id: id + 1, keepAlive: false });
  await client.put(`lease/${id}/revoked`, "gone", { lease: revoked });
  await revoked.revoke();
  await client.put(`lease/${id}/wall clock`, "long", { expiresAt: farFuture });
  for (const expiry of [{ ttlMs: shortMs }, { expiresAt: Date.now() + 5 * shortMs }]) {
    await client.put(`lease/${id}/expired`, "gone", expiry);
    while ((await client.get(`lease/${id}/expired`)) !== undefined) await pause(shortMs);
  }
}

async function writeUsers({ auth }: EmbeddedEngine, half: string): Promise<Login[]> {
  const [user, role] = [`user-${half}`, `role-${half}`];
  await auth.addUser(user, { password: "another" });
  await auth.setPassword(user, password);
  await auth.addRole(role);
  await auth.grantPermission(role, "readwrite", { prefix: `${half}/` });
  await auth.grantPermission(role, "read", "seat/1");
  await auth.grantPermission(role, "write", "seat/2");
  await auth.revokePermission(role, "seat/2");
  await auth.grantRole(user, role);
  const token = await auth.createToken(user, "program");
  await auth.createToken(user, "deleted");
  await auth.deleteToken(user, "deleted");
  await auth.addUser(`deleted-${half}`);
  await auth.deleteUser(`deleted-${half}`);
  if (half === "first") {
    await auth.addUser("root", { password });
    await auth.grantRole("root", "root");
    await auth.enable();
  }
  const rights = { writes: `${half}/by user`, mayNotWrite: "seat/1" };
  const byToken = { credentials: { token }, ...rights };
  // Password checks are slow by design, so use only one password login.
  return half === "first" ? [{ credentials: { user, password }, ...rights }, byToken] : [byToken];
}

interface Session {
  /** Runs a compare-and-swap that a client would retry if the response were lost. */
  swap(sequence: number, key: string, from: string, to: string): Promise<RepeatableWrite>;
}

/**
 * Drives a session by hand, because a real client never retries an acknowledged write or resumes a
 * session after a crash.
 */
async function openSession(engine: EmbeddedEngine): Promise<Session> {
  const slab = new Slab();
  const grant = { kind: "leaseGrant", id: 0, ttlMs: longMs, session: true } as const;
  const { detail } = await engine.localNode.write(encodeKvWrite(slab, grant));
  if (detail?.kind !== "lease") throw new Error("lease grant returned no lease");
  return {
    async swap(sequence, key, from, to) {
      await engine.client().put(key, from);
      const [name, expected, value] = [key, from, to].map((text) => Buffer.from(text));
      const plain = encodeCompareAndSwap(slab, name!, expected, value!);
      const command = withSession(slab, plain, { id: detail.id, sequence, acknowledged: 0 });
      const sent = Buffer.from(command).toString("base64");
      const { succeeded, revision } = await engine.localNode.write(command);
      // Reset the key, so that a wrongly re-executed retry would succeed and change it.
      await engine.client().put(key, from);
      return { command: sent, succeeded, revision };
    },
  };
}
