import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { describe, expect, it } from "vitest";
import { parseLocation } from "../../backup/targets/backup-location.ts";
import { readAccount } from "../../backup/targets/s3/s3-account.ts";
import { resolveSettings } from "../settings/options.ts";

describe("the backup settings", () => {
  it.each([
    { backupTo: "s3://key:hunter2@bucket/a", says: "backupTo does not start with a valid bucket" },
    { backupTo: "s3://", says: "valid bucket name" },
    { backupTo: "s3:/bucket", says: "two slashes" },
    { backupTo: "s3://bucket/a/../b", says: '".." in its prefix' },
    { backupTo: "s3://bucket//a", says: "in its prefix" },
    { backupTo: "s3://bucket/a\nb", says: "control character" },
    { backupTo: `s3://bucket/${"é".repeat(430)}`, says: "more than 850 bytes" },
    { backupTo: "https://user:hunter2@example.com/b", says: "unsupported scheme https" },
    { backupEndpoint: "https://user:hunter2@example.com", says: "without credentials" },
    { backupEndpoint: "localhost:9000", says: "backupEndpoint must be an http or https URL" },
    { backupRegion: "hunter2.example.com/", says: "backupRegion is not a region" },
    { backupSse: "hunter2", says: "use AES256 or aws:kms" },
    { backupSse: "AES256", backupSseKeyId: "hunter2", says: "backupSse is not aws:kms" },
    { backupSse: "aws:kms", backupSseKeyId: "hunter2\n", says: "not the id or ARN" },
    { backupCredentials: "hunter2" as never, says: "backupCredentials must be an object" },
    {
      backupCredentials: { accessKeyId: "hunter2" } as never,
      says: "secretAccessKey in backupCredentials",
    },
    { backupKey: "hunter2", says: "backupKey is shorter than 16" },
    { backupIntervalMs: 60, says: "backupIntervalMs must be" },
  ])("are refused without quoting a secret: $says", ({ says, ...settings }) => {
    expect(() => resolveSettings(settings)).toThrow(says);
    expect(() => resolveSettings(settings)).not.toThrow("hunter2");
  });

  it.each([
    ["s3://bucket", ""],
    ["s3://bucket/", ""],
    ["s3://bucket/a/b/", "a/b/"],
    ["s3://bucket/50% of a?b#c", "50% of a?b#c/"],
  ])("take the prefix of %s literally", (text, prefix) => {
    expect(parseLocation(text, "to")).toEqual({ kind: "s3", bucket: "bucket", prefix });
  });

  it("take a directory as a path or a file: URL", () => {
    const path = resolve("my backups");
    for (const text of ["my backups", pathToFileURL(path).href]) {
      expect(parseLocation(text, "to")).toEqual({ kind: "directory", path });
    }
  });
});

describe("readAccount", () => {
  const both = { AWS_ENDPOINT_URL: "http://all.test", AWS_ENDPOINT_URL_S3: "http://s3.test:9/x/" };

  it.each([
    { url: "https://abc.s3.us-east-1.amazonaws.com/" },
    { bucket: "a.b.c", url: "https://s3.us-east-1.amazonaws.com/a.b.c" },
    {
      more: { AWS_DEFAULT_REGION: "cn-north-1" },
      url: "https://abc.s3.cn-north-1.amazonaws.com.cn/",
    },
    {
      more: { AWS_REGION: "a-1", AWS_DEFAULT_REGION: "b" },
      url: "https://abc.s3.a-1.amazonaws.com/",
    },
    { more: { AWS_REGION: "a-1" }, region: "b-2", url: "https://abc.s3.b-2.amazonaws.com/" },
    { more: { ...both, AWS_ENDPOINT_URL_S3: "" }, url: "http://all.test/abc" },
    { more: both, url: "http://s3.test:9/x/abc" },
    { more: both, endpoint: "https://{bucket}.own.test", url: "https://abc.own.test/" },
  ])("finds the bucket at $url", ({ bucket = "abc", endpoint = "", more = {}, region, url }) => {
    expect(readAccount(bucket, endpoint, more, region).bucketUrl.href).toBe(url);
  });

  it.each([
    { AWS_REGION: "hunter2.example.com/" },
    { AWS_ENDPOINT_URL: "http://a:hunter2@example.com" },
  ])("names an unusable variable, but not its value: %j", (bad) => {
    const read = () => readAccount("abc", "", bad);
    expect(read).toThrow(Object.keys(bad)[0]);
    expect(read).not.toThrow("hunter2");
  });
});
