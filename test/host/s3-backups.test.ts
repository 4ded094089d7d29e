// @group interop
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { connect } from "../../src/client/index.ts";
import { EmbeddedEngine } from "../../src/index.ts";
import { elements, textOf } from "../../src/member/backup/targets/s3/xml.ts";
import { command, keptLines, restoredKeys } from "./backup-tools.ts";
import { hasMinio, MinioServer } from "./minio-server.ts";
import { NodeProcesses } from "./node-processes.ts";

if (!hasMinio) {
  process.stderr.write(
    "backups to a real S3 server skipped: no minio (conda-forge: minio-server)\n",
  );
}

const prefix = "my app/50% ü+&=?#'(*)/";
const location = `s3://bucket/${prefix}`;
const backupKey = "a secret of enough length";

describe.skipIf(!hasMinio)("scheduled backups to MinIO (needs MinIO)", () => {
  let folder: string;
  let s3: MinioServer;
  let variables: Record<string, string>;
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "s3-backups-"));
    s3 = await MinioServer.in(folder);
    await s3.start();
    variables = { ...s3.variables, D_ENGINE__BACKUP__KEY: backupKey };
    for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  });
  afterAll(async () => {
    vi.unstubAllEnvs();
    await s3?.[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true, force: true });
  });

  async function keysOf(query: Record<string, string>, element: string): Promise<string[]> {
    const { xml } = await s3.client.call({ method: "GET", key: "", query });
    return elements(xml, element).map((one) => textOf(one, "Key"));
  }
  const unfinished = () => keysOf({ uploads: "" }, "Upload");
  const backups = async (): Promise<{ name: string; revision: number }[]> =>
    JSON.parse((await command(variables, "snapshot", "list", location, "--json")).out).backups;

  /** Holds back the second part of the next upload, and resolves when it has been sent. */
  function midUpload(): Promise<void> {
    return new Promise((resolve) => {
      s3.holds = ({ url }) => {
        if (!url?.includes("partNumber=2")) return false;
        s3.holds = () => false;
        resolve();
        return true;
      };
    });
  }

  it("survive a killed node, a killed server and a damaged object", async () => {
    const foreign = [`${prefix}d-engine-notes.txt`, "other/file"];
    for (const key of foreign) await s3.client.call({ method: "PUT", key, body: Buffer.from("x") });
    await s3.client.call({ method: "POST", key: foreign[0]!, query: { uploads: "" } });

    await using nodes = await NodeProcesses.of(1);
    const flags = ["--backup-to", location, "--backup-interval-ms", "1s", "--log-level", "info"];
    const start = () =>
      nodes.start(
        1,
        ...flags,
        "--backup-lag-ms",
        "0",
        "--backups-kept",
        "2",
        "--backup-days-kept",
        "0",
      );
    const first = await start().ready();
    await using client = await connect(nodes.addresses());
    const keys: Record<string, string> = {};
    const put = async (key: string, bytes = 10): Promise<number> => {
      keys[key] = randomBytes(bytes / 2).toString("hex");
      return (await client.put(key, keys[key], { timeoutMs: 30_000 })).revision;
    };
    const savedUpTo = async (revision: number) => {
      const revisions = async () => (await backups()).map((one) => one.revision);
      const isSaved = (all: number[]) => all.length === 2 && all[1] === revision;
      await expect.poll(revisions, { timeout: 60_000 }).toSatisfy(isSaved);
    };
    const status = async () => (await command({}, "status", "-e", nodes.addresses()[0]!)).out;
    await put("first");
    await expect.poll(backups).toHaveLength(1);

    const held = midUpload();
    const revisions = await Promise.all(
      Array.from({ length: 1_200 }, (_, at) => put(`k/${at}`, 10_000)),
    );
    await held;
    await nodes.crash([1]);
    expect(await unfinished()).toHaveLength(2);
    const second = await start().ready();
    await savedUpTo(Math.max(...revisions));
    expect(await unfinished()).toEqual([foreign[0]]);

    const before = await backups();
    const heldAgain = midUpload();
    const revision = await put("while the server fails");
    await heldAgain;
    await s3.kill();
    await expect.poll(status).toMatch(/backup is overdue\n.*last backup failed: .* failed 5 times/);
    const output = await status();
    await s3.start();
    await savedUpTo(revision);
    expect((await backups())[0]).toEqual(before[1]);

    const older = { ...keys };
    await savedUpTo(await put("last"));
    await nodes.stop(1);
    expect(await restoredKeys(variables, location, join(folder, "latest"))).toEqual(keys);

    const key = prefix + (await backups())[1]!.name;
    const body = await buffer(s3.client.download(key));
    body[body.length >> 1]! ^= 1;
    await s3.client.call({ method: "PUT", key, body });
    const dataDir = join(folder, "older");
    const refused = await command(
      variables,
      "snapshot",
      "restore",
      `s3://bucket/${key}`,
      "-d",
      dataDir,
    );
    expect(refused).toMatchObject({ code: 1, err: expect.stringContaining(`${key} is damaged`) });
    expect(await restoredKeys(variables, location, dataDir, "--skip-damaged")).toEqual(older);

    expect(await keysOf({ "list-type": "2" }, "Contents")).toEqual(expect.arrayContaining(foreign));
    const printed = [first.stdout, first.stderr, second.stdout, second.stderr, output].join();
    expect(printed).toContain("backup failed");
    for (const secret of [
      backupKey,
      variables.AWS_ACCESS_KEY_ID,
      variables.AWS_SECRET_ACCESS_KEY,
    ]) {
      expect(printed).not.toContain(secret);
    }
  }, 180_000);

  it("renew refused credentials, and warn once if the bucket keeps versions", async () => {
    const status = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    const body = Buffer.from(status);
    const query = { versioning: "" };
    await s3.client.call({ method: "PUT", key: "", query, body });
    const ids = ["unknown", variables.AWS_ACCESS_KEY_ID!];
    const secretAccessKey = variables.AWS_SECRET_ACCESS_KEY!;
    const backupCredentials = () => ({ accessKeyId: ids.shift()!, secretAccessKey });
    const { lines, logger } = keptLines();
    const config = { backupTo: "s3://bucket/versions", backupKey, backupCredentials, logger };
    await using engine = await EmbeddedEngine.start(join(folder, "versions"), config);
    await engine.client().put("a", "b");
    const warnings = () => lines.filter((line) => /keeps versions|backup failed/.test(line));
    await expect.poll(warnings, { timeout: 30_000 }).toEqual([expect.stringContaining("versions")]);
  });

  it("name the variable if the secret is wrong", async () => {
    const wrong = { ...variables, AWS_SECRET_ACCESS_KEY: "wrong" };
    const { code, err } = await command(wrong, "snapshot", "list", location);
    expect([code, err]).toEqual([1, expect.stringMatching(/403.*check AWS_SECRET_ACCESS_KEY/)]);
  });
});
