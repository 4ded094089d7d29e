// @group processes
import { readFileSync } from "node:fs";
import { inspect } from "node:util";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { connect, type WatchEvent } from "../../src/client/index.ts";
import { Attempts } from "../../src/member/server/auth/attempts.ts";
import { hashPassword } from "../../src/member/server/auth/password.ts";
import { newLongLivedToken } from "../../src/member/server/auth/token.ts";
import { startGrpcServer } from "../../src/member/server/services/grpc-server.ts";
import type { AuthCommand } from "../../src/wire/codec/kv-command.ts";
import { addUsers, authChange, type GivenChange } from "../server/auth-changes.ts";
import { type KvServer, startKvServer } from "./kv-server.ts";

const password = "correct horse";

let server: KvServer;

beforeEach(async () => {
  server = await startKvServer();
  await server.node.read([], { consistency: "linearizable" });
  await change("addUser", { user: "first" });
  await change("deleteUser", { user: "first" });
  await addUsers(server.node.auth);
  await change("setPassword", { user: "alice", secret: await hashPassword(password) });
});

afterEach(() => server[Symbol.asyncDispose]());

function change(kind: AuthCommand["change"], given: GivenChange = {}): Promise<unknown> {
  return server.node.auth.change(authChange(kind, given));
}

const alice = { user: "alice", password };

function textOf(event: WatchEvent): string {
  return event.kind === "put" ? new TextDecoder().decode(event.record.value) : "";
}

async function codeOf(call: Promise<unknown>): Promise<string> {
  return await call.then(
    () => "done",
    (error: { code?: string }) => error.code ?? String(error),
  );
}

describe("a client with credentials", () => {
  it.each([true, false])(
    "can access only permitted keys (operation stream: %s)",
    async (session) => {
      await change("enable");
      await using client = await connect([server.address], { ...alice, session });
      await client.put("k1", "v");
      expect(await client.getString("k1")).toBe("v");
      expect((await client.range({ prefix: "k" })).entries).toHaveLength(1);
      expect(await codeOf(client.put("z", "v"))).toBe("PERMISSION_DENIED");
      expect(await codeOf(client.get("z"))).toBe("PERMISSION_DENIED");
      expect(await codeOf(client.scanPrefix(""))).toBe("PERMISSION_DENIED");
      await using anonymous = await connect([server.address], { session });
      expect(await codeOf(anonymous.put("k1", "w"))).toBe("UNAUTHENTICATED");
      expect(await client.getString("k1")).toBe("v");
    },
  );

  it("fails to connect with a wrong password only when auth is enabled", async () => {
    const wrong = { user: "alice", password: "guess" };
    const unknown = { user: "mallory", password };
    await using early = await connect([server.address], wrong);
    await early.put("k", "v");
    await change("enable");
    expect(await codeOf(connect([server.address], wrong))).toBe("UNAUTHENTICATED");
    expect(await codeOf(connect([server.address], unknown))).toBe("UNAUTHENTICATED");
    expect(await codeOf(early.put("k", "v"))).toBe("UNAUTHENTICATED");
  });

  it("does not lock the user out through repeated attempts with a wrong password", async () => {
    const attempts = new Attempts(() => 0);
    await server.server.close();
    const parts = { node: server.node, listen: server.address, attempts };
    await using guarded = await startGrpcServer(parts);
    await using client = await connect([guarded.address], { user: "alice", password: "old" });
    await change("enable");
    for (let i = 0; i < 30; i++) expect(await codeOf(client.put("k", "v"))).toBe("UNAUTHENTICATED");
    expect(attempts.metrics().authFailed).toBeLessThan(10);
    await using other = await connect([guarded.address], alice);
    await other.put("k", "v");
  });

  it("rejects incomplete or invalid credentials without revealing secrets", async () => {
    for (const bad of [
      { user: "a" },
      { password },
      { user: "a", password, token: "t" },
      { token: "ü" },
    ]) {
      const error = await connect([server.address], bad).catch((thrown: Error) => thrown);
      expect(error).toMatchObject({ code: "INVALID_REQUEST" });
      expect(String(error)).not.toContain(password);
    }
  });

  it.each([true, false])(
    "keeps working when auth is enabled and when its token is invalidated (operation stream: %s)",
    async (session) => {
      await using client = await connect([server.address], { ...alice, session });
      await client.put("k", "1");
      const watch = client.watch({ prefix: "k" });
      const values: string[] = [];
      const read = (async () => {
        for await (const { events } of watch) {
          for (const event of events) values.push(textOf(event));
          if (values.length === 2) break;
        }
      })();
      await watch.ready();
      await change("enable");
      await client.put("k", "2");
      // Changing the password invalidates all existing logins.
      await change("setPassword", { user: "alice", secret: await hashPassword(password) });
      await client.put("k", "3");
      expect(await client.getString("k")).toBe("3");
      await read;
      expect(values).toEqual(["2", "3"]);
    },
  );

  it("loses its watch and write access when its role is revoked", async () => {
    await change("enable");
    await using client = await connect([server.address], alice);
    const watch = client.watch({ prefix: "k" });
    await watch.ready();
    const next = watch.next();
    await change("revokeRole", { user: "alice", role: "team" });
    expect(await codeOf(next)).toBe("PERMISSION_DENIED");
    expect(await codeOf(client.put("k", "v"))).toBe("PERMISSION_DENIED");
    expect(server.node.store.get(new TextEncoder().encode("k"))).toBeUndefined();
  });

  it("tolerates a token callback that sometimes fails, and never reveals what the callback returns", async () => {
    const { token, hash } = newLongLivedToken("alice", "ci");
    await change("addToken", { user: "alice", token: "ci", secret: hash });
    await change("enable");
    let give: () => unknown = () => `${token}\r\n`;
    await using client = await connect([server.address], { token: () => give() as string });
    const watch = client.watch({ prefix: "k" });
    await watch.ready();
    const bad = [
      () => readFileSync("/no/such/token"),
      () => JSON.parse(token),
      () => `${token}\n${token}`,
      () => "\n",
      () => Promise.reject(new Error(token)),
    ];
    for (const fails of bad) {
      give = fails;
      const error = await client.put("k", "w").catch((thrown: Error) => thrown);
      expect(error).toMatchObject({ code: "UNAUTHENTICATED", outcome: "rejected" });
      expect(inspect(error, { depth: 9 })).not.toContain(token.slice(0, 10));
      const none = connect([server.address], { token: () => fails() as string });
      expect(await codeOf(none)).toBe("UNAUTHENTICATED");
    }
    give = () => token;
    await client.put("k", "v");
    expect((await watch.next()).value?.events).toHaveLength(1);
  });

  it("authenticates with an API token until the token is deleted", async () => {
    const { token, hash } = newLongLivedToken("alice", "ci");
    await change("addToken", { user: "alice", token: "ci", secret: hash });
    await change("enable");
    await using client = await connect([server.address], { token });
    await client.put("k", "v");
    await change("deleteToken", { user: "alice", token: "ci" });
    expect(await codeOf(client.put("k", "w"))).toBe("UNAUTHENTICATED");
    const error = await client.put("k", "w").catch((thrown: Error) => thrown);
    expect(String(error)).not.toContain(token.slice(-10));
  });
});
