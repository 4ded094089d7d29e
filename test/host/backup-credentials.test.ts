// @group processes
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import {
  EmbeddedEngine,
  type Engine,
  type EngineConfig,
  SharedEngine,
  StandaloneEngine,
  ThreadedEngine,
} from "../../src/index.ts";
import { freePort } from "../../tools/harness/index.ts";
import { loopbackService, refuse } from "../backup/loopback-service.ts";
import { command, keptLines } from "./backup-tools.ts";

const keys = { accessKeyId: "the-id", secretAccessKey: "the-secret" };
const patiently = { timeout: 30_000, interval: 10 };

let dataDir: string;
beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), "backup-credentials-"));
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(dataDir, { recursive: true, force: true });
});

/** A bucket that refuses the token `old` at the first upload, and calls `onExpiry` before that. */
async function expiringBucket(onExpiry?: () => void) {
  const objects = new Map<string, Buffer>();
  const { origin, requests } = await loopbackService(({ method, url, headers, body }, response) => {
    if (method === "PUT" && headers["x-amz-security-token"] === "old") {
      onExpiry?.();
      return refuse(response, 400, "ExpiredToken");
    }
    if (method === "PUT") objects.set(url, body);
    if (!url.includes("?")) return response.end(method === "GET" ? objects.get(url) : "");
    const root = url.includes("uploads") ? "ListMultipartUploadsResult" : "ListBucketResult";
    return response.end(`<${root}></${root}>`);
  });
  const { lines, logger } = keptLines();
  const config = { dataDir, backupTo: "s3://bucket", backupEndpoint: origin, logger };
  const uploadTokens = () =>
    requests.flatMap(({ method, headers }) =>
      method === "PUT" ? headers["x-amz-security-token"] : [],
    );
  /** Writes a key, and expects that the first backup continues with the token `new`. */
  const expectRenewal = async (engine: Engine): Promise<void> => {
    await engine.client().put("a", "b");
    await expect.poll(() => uploadTokens().slice(0, 2), patiently).toEqual(["old", "new"]);
    expect(lines.join()).not.toContain("backup failed");
  };
  return { config, requests, lines, uploadTokens, expectRenewal };
}

async function afterTakeover(config: EngineConfig): Promise<Engine> {
  await using _host = await EmbeddedEngine.start(dataDir);
  return await SharedEngine.start({ ...config, inThread: true });
}

async function standalone(config: EngineConfig): Promise<Engine> {
  const listen = `127.0.0.1:${await freePort()}`;
  return (await StandaloneEngine.start({ ...config, listen })).engine;
}

describe.each<[string, (config: EngineConfig) => Promise<Engine>]>([
  ["an EmbeddedEngine", (config) => EmbeddedEngine.start(config)],
  ["a StandaloneEngine", standalone],
  ["a SharedEngine", (config) => SharedEngine.start(config)],
  ["a ThreadedEngine", (config) => ThreadedEngine.start(config)],
  ["a guest that becomes the host in a thread", afterTakeover],
])("%s gets renewed credentials", (_, start) => {
  it("from a function", async () => {
    const { config, expectRenewal } = await expiringBucket();
    const tokens = ["old", "new"];
    const expiration = new Date(Date.now() + 3_600_000);
    const backupCredentials = async () => ({ ...keys, sessionToken: tokens.shift(), expiration });
    await using engine = await start({ ...config, backupCredentials });
    await expectRenewal(engine);
  });

  it("from variables that the program changes", async () => {
    const { config, expectRenewal } = await expiringBucket(() =>
      vi.stubEnv("AWS_SESSION_TOKEN", "new"),
    );
    vi.stubEnv("AWS_ACCESS_KEY_ID", keys.accessKeyId);
    vi.stubEnv("AWS_SECRET_ACCESS_KEY", keys.secretAccessKey);
    vi.stubEnv("AWS_SESSION_TOKEN", "old");
    await using engine = await start(config);
    await expectRenewal(engine);
  });
});

describe("a ThreadedEngine", () => {
  it("takes credentials from an object that cannot be cloned", async () => {
    const { config, uploadTokens } = await expiringBucket();
    const backupCredentials = { ...keys, sessionToken: "fixed", refresh: () => undefined };
    await using engine = await ThreadedEngine.start({ ...config, backupCredentials });
    await engine.client().put("a", "b");
    await expect.poll(uploadTokens, patiently).toContain("fixed");
  });

  it("logs why the function failed, and keeps running", async () => {
    const { config, lines } = await expiringBucket();
    const backupCredentials = () => Promise.reject(new Error("the vault is sealed"));
    await using engine = await ThreadedEngine.start({ ...config, backupCredentials });
    await engine.client().put("a", "b");
    await expect
      .poll(() => lines.join("\n"), patiently)
      .toMatch(/ms: backupCredentials failed to give credentials: the vault is sealed/);
    expect(engine.state).toBe("running");
  });
});

describe("the snapshot commands", () => {
  it("use the container's role and the setting backup.region", async () => {
    const { config, requests } = await expiringBucket();
    const agent = await loopbackService((_, response) =>
      response.end(JSON.stringify({ AccessKeyId: "role", SecretAccessKey: "s" })),
    );
    const variables = {
      AWS_CONTAINER_CREDENTIALS_FULL_URI: agent.origin,
      D_ENGINE__BACKUP__ENDPOINT: config.backupEndpoint,
      D_ENGINE__BACKUP__REGION: "eu-north-1",
    };
    const { code, err } = await command(variables, "snapshot", "list", "s3://bucket");
    expect(code, err).toBe(0);
    expect(requests[0]!.headers.authorization).toMatch(/=role\/\d{8}\/eu-north-1\//);
  });
});
