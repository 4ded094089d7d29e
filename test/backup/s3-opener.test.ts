// @group processes
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import type { ServerResponse } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { describe, expect, it, onTestFinished } from "vitest";
import type { ResolvedBackupSettings } from "../../src/member/backup/targets/backup-settings.ts";
import { targetOpener } from "../../src/member/backup/targets/open-target.ts";
import { nodeClock } from "../../src/store/storage/node/node-clock.ts";
import { loopbackService, refuse, type SeenRequest } from "./loopback-service.ts";

type Respond = (request: SeenRequest, response: ServerResponse) => unknown;

const keys = { accessKeyId: "the-id", secretAccessKey: "the-secret" };
const tokenOf = ({ headers }: SeenRequest) => headers["x-amz-security-token"];
const accept: Respond = (_, response) => response.end();

/** Returns an opener for a bucket on loopback. Its clock skips the delays before retries. */
async function opened(
  settings: Partial<ResolvedBackupSettings>,
  respond = accept,
  variables: Record<string, string> = {},
) {
  const { origin, requests } = await loopbackService(respond);
  const time = { aheadMs: 0 };
  const clock = {
    wallMs: () => Date.now() + time.aheadMs,
    setTimer: (ms: number, callback: () => void) =>
      nodeClock.setTimer(ms < 1_000 ? 0 : ms, callback),
  };
  const warnings: string[] = [];
  const opener = targetOpener(
    { backupTo: "s3://bucket", backupEndpoint: origin, ...settings },
    { logger: { warn: (line) => warnings.push(line) }, variables, clock },
  );
  const write = (bytes = 1) =>
    opener(new AbortController().signal).write("x", Readable.from([Buffer.alloc(bytes)]), bytes);
  return { write, requests, warnings, time };
}

function tokenFile(token: string): string {
  const folder = mkdtempSync(join(tmpdir(), "s3-role-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  writeFileSync(join(folder, "token"), token);
  return join(folder, "token");
}

function numberedTokens() {
  let calls = 0;
  return async () => ({ ...keys, sessionToken: `token-${++calls}` });
}

describe("the targets of one opener", () => {
  it("share credentials and a connection, and sign for backupRegion", async () => {
    const settings = { backupCredentials: numberedTokens(), backupRegion: "eu-north-1" };
    const { write, requests } = await opened(settings, accept, { AWS_REGION: "other" });
    await write();
    await write();
    expect(requests.map(tokenOf)).toEqual(["token-1", "token-1"]);
    expect(requests[1]!.fromPort).toBe(requests[0]!.fromPort);
    expect(requests[1]!.headers.authorization).toMatch(/=the-id\/\d{8}\/eu-north-1\/s3\//);
  });

  it.each([
    [400, "ExpiredToken", 2],
    [400, "InvalidToken", 2],
    [403, "InvalidAccessKeyId", 2],
    [403, "SignatureDoesNotMatch", 2],
    [401, "Unauthorized", 2],
    [403, "AccessDenied", 1],
  ])("send a request that gets %i %s %i times", async (status, code, count) => {
    const { write, requests } = await opened(
      { backupCredentials: numberedTokens() },
      (seen, response) => refuse(response, status, code, `${tokenOf(seen)}`),
    );
    const advice = count === 1 ? "allow these" : "check the credentials from backupCredentials";
    await expect(write()).rejects.toThrow(`${code} ((not shown)); ${advice}`);
    expect(requests.map(tokenOf)).toEqual(["token-1", "token-2"].slice(0, count));
  });

  it.each([
    { version: "v1", backupsKept: 24, count: 1 },
    { version: "v1", backupsKept: 0, count: 0 },
    { version: "null", backupsKept: 24, count: 0 },
  ])("warn $count times of the version $version if $backupsKept are kept", async (row) => {
    const { write, warnings } = await opened(
      { backupCredentials: keys, backupsKept: row.backupsKept },
      (_, response) => response.setHeader("x-amz-version-id", row.version).end(),
    );
    await write();
    await write();
    expect(warnings).toEqual(Array(row.count).fill(expect.stringContaining("keeps versions")));
  });

  it("ask for server-side encryption only when they create an object", async () => {
    const settings = { backupCredentials: keys, backupSse: "aws:kms", backupSseKeyId: "k" };
    const { write, requests } = await opened(settings, ({ url }, response) => {
      const root = `${url.endsWith("uploads=") ? "Initiate" : "Complete"}MultipartUploadResult`;
      response.end(`<${root}><UploadId>u</UploadId></${root}>`);
    });
    await write();
    await write(5 * 1024 * 1024 + 1);
    const name = "x-amz-server-side-encryption";
    const sent = requests.map(({ headers }) => [headers[name], headers[`${name}-aws-kms-key-id`]]);
    expect(sent.map((pair) => pair.join(""))).toEqual(["aws:kmsk", "aws:kmsk", "", "", ""]);
    expect(requests[0]!.headers.authorization).toContain(name);
  });
});

describe("a role's credentials", () => {
  const hourMs = 3_600_000;
  const inAnHour = () => new Date(Date.now() + hourMs).toISOString();
  const granted: Respond = ({ headers }, response) => {
    const Token = `for-${headers.authorization}`;
    response.end(
      JSON.stringify({ AccessKeyId: "a", SecretAccessKey: "s", Token, Expiration: inAnHour() }),
    );
  };

  async function withWebIdentity(respond: Respond) {
    const sts = await loopbackService(respond);
    const variables = {
      AWS_ENDPOINT_URL_STS: sts.origin,
      AWS_WEB_IDENTITY_TOKEN_FILE: tokenFile("jwt+1\n"),
      AWS_ROLE_ARN: "arn:aws:iam::1:role/r",
      AWS_ROLE_SESSION_NAME: "mine",
      AWS_CONTAINER_CREDENTIALS_FULL_URI: `${sts.origin}/not-asked`,
    };
    return { ...(await opened({}, accept, variables)), sts, variables };
  }

  async function inContainer(respond: Respond, more: Record<string, string> = {}) {
    const agent = await loopbackService(respond);
    const variables = {
      AWS_CONTAINER_CREDENTIALS_FULL_URI: `${agent.origin}/role?a=b`,
      AWS_CONTAINER_AUTHORIZATION_TOKEN: "hunter2",
      ...more,
    };
    return { ...(await opened({}, accept, variables)), agent, variables };
  }

  it("come from STS, for the token that is in the file at each renewal", async () => {
    const { write, requests, time, sts, variables } = await withWebIdentity(
      ({ body }, response) => {
        const token = new URLSearchParams(String(body)).get("WebIdentityToken");
        response.end(
          "<Credentials><AccessKeyId>a</AccessKeyId><SecretAccessKey>s</SecretAccessKey>" +
            `<SessionToken>\n for-${token}\n</SessionToken><Expiration>${inAnHour()}</Expiration></Credentials>`,
        );
      },
    );
    await write();
    writeFileSync(variables.AWS_WEB_IDENTITY_TOKEN_FILE, "jwt+2");
    await write();
    time.aheadMs = hourMs;
    await write();
    expect(requests.map(tokenOf)).toEqual(["for-jwt+1", "for-jwt+1", "for-jwt+2"]);
    expect(Object.fromEntries(new URLSearchParams(String(sts.requests[0]!.body)))).toEqual({
      Action: "AssumeRoleWithWebIdentity",
      Version: "2011-06-15",
      RoleArn: variables.AWS_ROLE_ARN,
      RoleSessionName: "mine",
      WebIdentityToken: "jwt+1",
    });
  });

  it("are not asked for again after a refusal, which is quoted without the token", async () => {
    const { write, sts } = await withWebIdentity((_, response) =>
      refuse(response, 400, "InvalidIdentityToken", "bad jwt+1"),
    );
    await expect(write()).rejects.toThrow("400 InvalidIdentityToken (bad (not shown)); check AWS_");
    expect(sts.requests).toHaveLength(1);
  });

  it("come from the container's endpoint, and follow its variables", async () => {
    const { write, requests, agent, variables } = await inContainer(granted);
    await write();
    await write();
    variables.AWS_CONTAINER_AUTHORIZATION_TOKEN = "new";
    await write();
    expect(requests.map(tokenOf)).toEqual(["for-hunter2", "for-hunter2", "for-new"]);
    expect(agent.requests.map(({ url }) => url)).toEqual(["/role?a=b", "/role?a=b"]);
  });

  it("are asked for with the container's token file as it is at each renewal", async () => {
    const file = tokenFile("1\n");
    const more = { AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: file };
    const { write, requests, time } = await inContainer(granted, more);
    await write();
    writeFileSync(file, "\ufeff2\r\n", "utf16le");
    time.aheadMs = hourMs;
    await write();
    expect(requests.map(tokenOf)).toEqual(["for-1", "for-2"]);
    writeFileSync(file, "two\nlines");
    time.aheadMs = 2 * hourMs;
    await expect(write()).rejects.toThrow("TOKEN_FILE is not one line");
    rmSync(file);
    await expect(write()).rejects.toThrow("TOKEN_FILE cannot be read (no such file)");
  });

  it.each<[string, number, Respond]>([
    ["failed 3 times: 503", 3, (_, response) => response.writeHead(503).end("hunter2")],
    ["failed 3 times: socket hang up", 3, (_, response) => response.destroy()],
    ["exceeds 65536 bytes", 3, (_, response) => response.end(Buffer.alloc(65_537))],
    ["with 302", 1, (_, response) => response.writeHead(302, { location: "/other" }).end()],
    ["SyntaxError", 1, (_, response) => response.end("hunter2")],
    ["accessKeyId in the result of the container", 1, (_, response) => response.end("null")],
  ])("fail with %j after %i requests", async (says, count, respond) => {
    const { write, agent } = await inContainer(respond);
    const failed = write();
    await expect(failed).rejects.toThrow(says);
    await expect(failed).rejects.not.toThrow("hunter2");
    expect(agent.requests).toHaveLength(count);
  });
});
