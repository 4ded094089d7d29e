// @group processes
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type ServerResponse } from "node:http";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { describe, expect, it, onTestFinished } from "vitest";
import { openTarget } from "../../src/member/backup/targets/open-target.ts";
import { nodeClock } from "../../src/store/storage/node/node-clock.ts";
import { freePort } from "../../tools/harness/index.ts";

type Reply = (response: ServerResponse) => void;

const variables = {
  AWS_ACCESS_KEY_ID: "the-id",
  AWS_SECRET_ACCESS_KEY: "the-secret",
  AWS_SESSION_TOKEN: "the-token",
  AWS_REGION: "eu-west-1",
};
const partBytes = 5 * 1024 * 1024;

const ok =
  (body: string | Buffer = "", etag = '"e"'): Reply =>
  (response) =>
    response.setHeader("etag", etag).end(body);
const error =
  (status: number, code: string, more = ""): Reply =>
  (response) =>
    response
      .writeHead(status)
      .end(`<?xml version="1.0"?>\n <Error><Code>${code}</Code>${more}</Error>`);
const xml = (root: string, content = "") => ok(`<${root} xmlns="s3">${content}</${root}>`);
const hangUp: Reply = (response) => response.destroy();
const begun = xml("InitiateMultipartUploadResult", "<UploadId>u+1</UploadId>");
const completed = xml("CompleteMultipartUploadResult");

/** Starts a server that gives these replies in order, and returns a target that uses it. */
async function scripted(...replies: readonly Reply[]) {
  const requests: { line: string; headers: IncomingHttpHeaders; body: Buffer }[] = [];
  const server = createServer(async (request, response) => {
    const { method, url, headers } = request;
    const count = requests.push({ line: `${method} ${url}`, headers, body: await buffer(request) });
    (replies[count - 1] ?? error(400, "Unexpected"))(response);
  });
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close().closeAllConnections());
  const delays: number[] = [];
  const totalMs = 60_000;
  const setTimer = (delayMs: number, callback: () => void) =>
    nodeClock.setTimer(
      delayMs >= totalMs || delayMs === 1_000 || !delays.push(delayMs) ? delayMs : 0,
      callback,
    );
  const stop = new AbortController();
  const open = (silenceMs = totalMs) =>
    openTarget(
      { kind: "s3", bucket: "bucket", prefix: "a&b/" },
      {
        endpoint: `http://127.0.0.1:${port}`,
        variables,
        clock: { ...nodeClock, setTimer },
        signal: stop.signal,
        timeouts: { silenceMs, totalMs },
      },
    );
  const lines = () => requests.map(({ line }) => line.replace("/bucket/a%26b/", ""));
  return { target: open(), open, requests, lines, delays, stop };
}

const twoParts = () => Readable.from([Buffer.alloc(partBytes + 1)]);

describe("a bucket", () => {
  it("gets a small backup in one signed request with both digests", async () => {
    const { target, requests } = await scripted(ok());
    const body = Buffer.from("data");
    await target.write("x", Readable.from([body]), 4);
    expect(requests).toMatchObject([{ line: "PUT /bucket/a%26b/x", body }]);
    expect(requests[0]!.headers).toMatchObject({
      authorization: expect.stringMatching(/=the-id\/\d{8}\/eu-west-1\/s3\/.*x-amz-security-token/),
      "x-amz-security-token": "the-token",
      "x-amz-content-sha256": createHash("sha256").update(body).digest("hex"),
      "content-md5": createHash("md5").update(body).digest("base64"),
    });
  });

  it("gets a large one in parts, and an error inside a 200 is retried", async () => {
    const parts = [ok("", '"one"'), error(503, "SlowDown"), ok("", '"two"')];
    const ends = [error(200, "InternalError"), ok("  "), completed];
    const { target, lines, requests } = await scripted(begun, ...parts, ...ends);
    await target.write("x", twoParts(), partBytes);
    expect(lines()).toEqual([
      "POST x?uploads=",
      ...[1, 2, 2].map((part) => `PUT x?partNumber=${part}&uploadId=u%2B1`),
      ...ends.map(() => "POST x?uploadId=u%2B1"),
    ]);
    expect(requests.slice(1, 4).map(({ body }) => body.length)).toEqual([partBytes, 1, 1]);
    expect(String(requests[6]!.body)).toContain('<PartNumber>2</PartNumber><ETag>"two"</ETag>');
  });

  it("gets larger parts if 10,000 would not be enough", async () => {
    const { target, lines } = await scripted(ok());
    await target.write("x", twoParts(), 10_000 * partBytes);
    expect(lines()).toEqual(["PUT x"]);
  });

  it("has its upload aborted after a lasting error inside a 200", async () => {
    const { target, lines } = await scripted(begun, ok(), ok(), error(200, "InvalidPart"), ok());
    await expect(target.write("x", twoParts(), partBytes)).rejects.toThrow("200 InvalidPart");
    expect(lines().at(-1)).toBe("DELETE x?uploadId=u%2B1");
  });

  it("has its upload aborted when the node stops", async () => {
    const reason = new Error("stopped");
    const { target, lines, stop } = await scripted(begun, () => stop.abort(reason), ok());
    await expect(target.write("x", twoParts(), partBytes)).rejects.toBe(reason);
    expect(lines().at(-1)).toBe("DELETE x?uploadId=u%2B1");
  });

  it("may have completed an upload whose response was lost", async () => {
    const { target, lines } = await scripted(begun, ok(), ok(), hangUp, error(404, "NoSuchUpload"));
    await target.write("x", twoParts(), partBytes);
    expect(lines()).toHaveLength(5);
  });

  it("is asked five times, with growing delays", async () => {
    const failures = [hangUp, error(500, ""), error(429, ""), error(400, "RequestTimeout")];
    const { target, delays } = await scripted(...failures, error(503, "SlowDown"), ok());
    await expect(target.remove("x")).rejects.toThrow("DELETE s3://bucket/a&b/x failed with 503");
    expect(delays.map((ms) => Math.floor(Math.log2(ms / 100)))).toEqual([0, 1, 2, 3]);
  });

  it("is given up on if it stays silent", async () => {
    const { open } = await scripted(...Array<Reply>(5).fill(() => undefined));
    await expect(open(20).list()).rejects.toThrow("failed 5 times: no response for 20 ms");
  });

  it.each([
    {
      reply: error(403, "InvalidAccessKeyId", "<Message>the-id the-secret\nthe-token</Message>"),
      says: "403 InvalidAccessKeyId ((not shown) (not shown) (not shown)); check AWS_ACCESS_KEY_ID",
    },
    {
      reply: error(400, "AuthorizationHeaderMalformed", "<Region>eu-north-1</Region>"),
      says: "set AWS_REGION or backupRegion to eu-north-1",
    },
  ])("is not asked again after a refusal: $says", async ({ reply, says }) => {
    const { target, requests } = await scripted(reply);
    await expect(target.list()).rejects.toThrow(says);
    expect(requests).toHaveLength(1);
  });

  const page = (key: string, token?: string) =>
    xml(
      "ListBucketResult",
      `<IsTruncated>${token !== undefined}</IsTruncated><Contents><Key>${key}</Key><Size>3</Size></Contents>` +
        `<NextContinuationToken>${token ?? ""}</NextContinuationToken>`,
    );

  it("is listed page by page", async () => {
    const cutOff = ok("<ListBucketResult>");
    const { target, lines } = await scripted(
      page("a&amp;b/1", "t/=&#43;"),
      cutOff,
      page("a&#x26;b/2"),
    );
    expect(await target.list()).toEqual([
      { name: "1", bytes: 3 },
      { name: "2", bytes: 3 },
    ]);
    expect(lines()[2]).toBe(
      "GET /bucket?list-type=2&prefix=a%26b%2Fd-engine-&continuation-token=t%2F%3D%2B",
    );
  });

  it.each([
    { more: "", next: "start-after=a%26b%2Fx1&marker=a%26b%2Fx1" },
    { more: "<KeyCount>1</KeyCount>", next: "start-after=a%26b%2Fx1" },
  ])("is listed without continuation tokens by $next", async ({ more, next }) => {
    const rows = (...names: string[]) =>
      names.map((name) => `<Contents><Key>a&amp;b/${name}</Key></Contents>`).join("");
    const { target, lines } = await scripted(
      xml("ListBucketResult", `<IsTruncated>true</IsTruncated>${more}${rows("x0", "x1")}`),
      xml("ListBucketResult", rows("x1", "x2")),
    );
    expect((await target.list()).map(({ name }) => name)).toEqual(["x0", "x1", "x2"]);
    expect(lines()[1]).toBe(`GET /bucket?list-type=2&prefix=a%26b%2Fd-engine-&${next}`);
  });

  it("has its uploads listed from the last one if it gives no markers", async () => {
    const more =
      "<IsTruncated>true</IsTruncated><Upload><Key>k</Key><UploadId>u</UploadId></Upload>";
    const root = "ListMultipartUploadsResult";
    const { target, lines } = await scripted(xml(root, more), xml(root));
    await target.removeUnfinished(() => false);
    expect(lines()[1]).toBe("GET /bucket?uploads=&key-marker=k&upload-id-marker=u");
  });

  it.each(["t", ""])("is not listed forever, with the token %j", async (token) => {
    const { target } = await scripted(page("1", token), page("1", token));
    await expect(target.list()).rejects.toThrow("repeats a page");
  });

  it("loses only our unfinished uploads", async () => {
    const upload = (key: string) => `<Upload><Key>${key}</Key><UploadId>u</UploadId></Upload>`;
    const more = "<IsTruncated>true</IsTruncated><NextKeyMarker>k</NextKeyMarker>";
    const { target, lines } = await scripted(
      xml("ListMultipartUploadsResult", more + upload("a&amp;b/theirs") + upload("not/ours")),
      xml("ListMultipartUploadsResult", upload("a&amp;b/ours")),
      error(404, "NoSuchUpload"),
    );
    await target.removeUnfinished((name) => name === "ours");
    expect(lines().slice(1)).toEqual([
      expect.stringContaining("key-marker=k"),
      "DELETE ours?uploadId=u",
    ]);
  });

  it.each([206, 200])("continues a broken download, if it responds with %i", async (status) => {
    const data = randomBytes(1_000);
    let broken: ServerResponse | undefined;
    const { target, requests } = await scripted(
      (response) => {
        broken = response.writeHead(200, { "content-length": data.length });
        response.write(data.subarray(0, 400));
      },
      (response) => response.writeHead(status).end(data.subarray(status === 206 ? 400 : 0)),
    );
    const pieces: Uint8Array[] = [];
    for await (const piece of target.read("x")) if (pieces.push(piece) === 1) broken?.destroy();
    expect([Buffer.concat(pieces), requests[1]!.headers.range]).toEqual([data, "bytes=400-"]);
  });
});
