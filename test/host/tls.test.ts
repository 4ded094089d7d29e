// @group processes
import { join } from "node:path";
import { Client, credentials, Metadata } from "@grpc/grpc-js";
import { describe, expect, it } from "vitest";
import { silentLogger } from "../../src/base/ports/logger.ts";
import { connectAdmin, connect as connectClient } from "../../src/client/index.ts";
import type { EmbeddedEngine, EngineConfig } from "../../src/host/embedded-engine.ts";
import { freePort } from "../../tools/harness/index.ts";
import { Authority, hasOpenssl, type Issued } from "../server/certificates.ts";
import { engineIn, temporaryDirectory } from "./engine-in.ts";

const clusterSecret = "a secret of the cluster";

describe.skipIf(!hasOpenssl)("a cluster with TLS (needs openssl)", () => {
  it("supports joins, forwarding, watches and admin calls with mutual TLS", async () => {
    const base = temporaryDirectory();
    const authority = new Authority(base);
    const own = (id: number) => authority.issue(`node-${id}`, "IP:127.0.0.1");
    const at: string[] = [];
    for (let id = 1; id <= 3; id += 1) at.push(`127.0.0.1:${await freePort()}`);
    const start = (id: number, config: Partial<EngineConfig>): Promise<EmbeddedEngine> => {
      const files = settingsOf(authority, own(id));
      const place = { nodeId: id, listen: at[id - 1]!, tlsClientAuth: "require" as const };
      return engineIn(join(base, `${id}`), {
        ...files,
        ...place,
        clusterSecret,
        ...config,
      });
    };
    const initialCluster = `1=${at[0]},2=${at[1]}`;
    const founders = await Promise.all([1, 2].map((id) => start(id, { initialCluster })));
    await founders[0]!.waitReady();
    // The third node joins, pulls a snapshot and forwards writes, all over TLS.
    const third = await start(3, { join: at.slice(0, 2) });
    await third.waitReady();
    await third.client().put("from", "the third");
    await third.auth.addRole("readers");
    expect(
      (await third.admin.addMember({ id: 9, address: "127.0.0.1:9" })).version,
    ).toBeGreaterThan(0);
    await third.admin.removeMember(9);
    const known = authority.issue("client", "DNS:client");
    const tls = { ca: authority.ca, cert: known.cert, key: known.key };
    const client = await connectClient(at, { tls });
    const watch = client.watch("from", { fromRevision: 1 });
    expect((await watch.next()).value?.events[0]?.kind).toBe("put");
    await watch.return?.();
    expect(await client.getString("from", { consistency: "linearizable" })).toBe("the third");
    await client.close();
    await using admin = connectAdmin(at, { tls });
    expect((await admin.members()).members).toHaveLength(3);

    const wrong = new Authority(base, "other-ca");
    // With TLS 1.3, the node checks the client's certificate after the client has connected.
    for (const { name, given, expected } of [
      { name: "plaintext", given: false, expected: "if the node uses TLS, set tls (--ca" },
      { name: "a path as ca", given: { ca: authority.caFile }, expected: "not its path" },
      { name: "no certificate", given: { ca: authority.ca }, expected: "found no ready leader" },
      { name: "another CA", given: { ...tls, ca: wrong.ca }, expected: "(--ca)" },
      {
        name: "another host",
        given: { ...tls, serverName: "elsewhere" },
        expected: "(--server-name)",
      },
      {
        name: "a stranger's certificate",
        given: strangerOf(wrong, authority),
        expected: "found no ready leader",
      },
    ]) {
      const refused = connectClient([at[0]!], { tls: given, readyTimeoutMs: 600 });
      await expect(refused, name).rejects.toMatchObject({
        code: "CLUSTER_UNAVAILABLE",
        message: expect.stringContaining(expected),
      });
    }
  });
});

function settingsOf(authority: Authority, { certFile, keyFile }: Issued): Partial<EngineConfig> {
  return { tlsCert: certFile, tlsKey: keyFile, tlsCa: authority.caFile };
}

function strangerOf(wrong: Authority, right: Authority) {
  const { cert, key } = wrong.issue("stranger", "DNS:client");
  return { ca: right.ca, cert, key };
}

describe("the cluster secret", () => {
  it("is required for a node to act as a peer or to join", async () => {
    const base = temporaryDirectory();
    const listen = `127.0.0.1:${await freePort()}`;
    const lines: string[] = [];
    const say = (line: string, fields?: object) => void lines.push(line, JSON.stringify(fields));
    const logger = { debug: say, info: say, warn: say, error: say };
    const engine = await engineIn(join(base, "1"), { listen, clusterSecret, logger });
    await engine.waitReady();
    // Send all of a member's identity headers, but no proof of the secret.
    const metadata = new Metadata();
    metadata.set("x-d-engine-cluster-id", engine.identity.clusterId);
    metadata.set("x-d-engine-node-id", "2");
    metadata.set("x-d-engine-instance-id", "ab".repeat(16));
    metadata.set("x-d-engine-feature-level", "12");
    const client = new Client(listen, credentials.createInsecure());
    const { term } = engine.localNode.status();
    const details = await new Promise((resolve) => {
      client.makeUnaryRequest(
        "/d_engine.server.election.RaftElectionService/RequestVote",
        (bytes: Buffer) => bytes,
        (bytes: Buffer) => bytes,
        Buffer.from("08ffffff0f1002", "hex"), // a much higher term from node 2
        metadata,
        (error) => resolve(error),
      );
    });
    client.close();
    expect(details).toMatchObject({ code: 7, details: expect.stringContaining("no proof") });
    expect(engine.localNode.status().term).toBe(term);
    const place = { nodeId: 2, listen: `127.0.0.1:${await freePort()}`, join: listen };
    for (const secret of ["", "another secret of a cluster"]) {
      const joining = engineIn(join(base, "2"), { ...place, clusterSecret: secret });
      await expect(joining).rejects.toMatchObject({
        code: "PERMISSION_DENIED",
        message: expect.not.stringContaining("another secret of a cluster"),
      });
    }
    const second = await engineIn(join(base, "2"), { ...place, clusterSecret, logger });
    await second.waitReady();
    expect(second.identity.clusterId).toBe(engine.identity.clusterId);
    expect(lines).toContainEqual(expect.stringContaining("refused a peer"));
    expect(lines.join("\n")).not.toMatch(/secret of (?:a|the) cluster/);
  });
});

describe("a member that the others refuse", () => {
  type Settings = (id: number) => Partial<EngineConfig>;

  /** Restarts node 3 with `wrong` settings, and waits until it is unready for `reason`. */
  async function restartWith(right: Settings, wrong: Partial<EngineConfig>, reason: RegExp) {
    const base = temporaryDirectory();
    const members: string[] = [];
    for (const id of [1, 2, 3]) members.push(`${id}=127.0.0.1:${await freePort()}`);
    const start = (nodeId: number, more: Partial<EngineConfig> = {}) => {
      const config = { nodeId, initialCluster: members.join(), ...right(nodeId) };
      return engineIn(join(base, `${nodeId}`), { ...config, ...more });
    };
    const engines = await Promise.all([1, 2, 3].map((id) => start(id)));
    for (const engine of engines) await engine.client().put("k", "v", { timeoutMs: 20_000 });
    await engines[2]!.close();
    await engines[0]!.client().put("k", "w", { timeoutMs: 20_000 });
    const warnings: string[] = [];
    const logger = { ...silentLogger, warn: (line: string) => void warnings.push(line) };
    const refused = await start(3, { ...wrong, logger });
    const health = () => refused.localNode.health();
    const reasons = expect.arrayContaining([expect.stringMatching(reason)]);
    await expect.poll(health).toMatchObject({ live: true, ready: false, reasons });
    return { refused, warnings, others: engines.slice(0, 2), start };
  }

  it.each([
    { name: "no secret", secret: "", own: "node 3 has no cluster_secret", theirs: "no proof" },
    { name: "another secret", secret: "x".repeat(16), own: "different", theirs: "different" },
  ])("follows no leader, and says why, with $name", async ({ secret, own, theirs }) => {
    const reason = new RegExp(`^node [12] refuses this node: .*${theirs}`);
    const { refused, warnings, others, start } = await restartWith(
      () => ({ clusterSecret }),
      { clusterSecret: secret },
      reason,
    );
    const refusal = expect.stringMatching(`^refused a peer: .*${own}`);
    await expect.poll(() => warnings).toContainEqual(refusal);
    expect(warnings).toContainEqual(expect.stringMatching(reason));
    expect(refused.localNode.status().leaderId).toBeUndefined();
    // It becomes ready without a restart once the others have the same setting.
    await Promise.all(others.map((engine) => engine.close()));
    await Promise.all([1, 2].map((id) => start(id, { clusterSecret: secret })));
    await expect.poll(() => refused.localNode.health().ready).toBe(true);
  });

  it.skipIf(!hasOpenssl)(
    "is not ready if it hears the leader but cannot call it (needs openssl)",
    async () => {
      const base = temporaryDirectory();
      const authority = new Authority(base);
      const { refused } = await restartWith(
        (id) => settingsOf(authority, authority.issue(`node-${id}`, "IP:127.0.0.1")),
        { tlsCa: new Authority(base, "other-ca").caFile },
        /^the TLS handshake with node [12] failed/,
      );
      await expect.poll(() => refused.localNode.status().leaderId).toBeDefined();
      expect(refused.localNode.health().ready).toBe(false);
    },
  );
});
