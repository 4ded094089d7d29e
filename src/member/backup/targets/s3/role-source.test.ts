import { describe, expect, it } from "vitest";
import { containerUrl, stsUrl } from "./role-source.ts";

// These tests only compute URLs. Nothing is sent.

describe("containerUrl", () => {
  const full = (text: string) => containerUrl({ AWS_CONTAINER_CREDENTIALS_FULL_URI: text });

  it("puts a relative URI on the ECS agent, and prefers it to a full one", () => {
    const url = containerUrl({
      AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: "/v2/credentials/x?y",
      AWS_CONTAINER_CREDENTIALS_FULL_URI: "https://other.test",
    });
    expect(url?.href).toBe("http://169.254.170.2/v2/credentials/x?y");
  });

  it.each([".other.test/x", "3/x"])(
    "refuses the relative URI %s, which changes the host",
    (text) => {
      const read = () => containerUrl({ AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: text });
      expect(read).toThrow("does not start with a slash");
    },
  );

  it.each([
    "https://other.test/x",
    "http://localhost:1/x",
    "http://127.8.9.1/x",
    "http://[::1]/x",
    "http://169.254.170.2/x",
    "http://169.254.170.23/x",
    "http://[fd00:ec2::23]/x",
  ])("accepts %s", (text) => expect(full(text)?.href).toBe(text));

  it.each([
    "http://other.test/hunter2",
    "http://127.0.0.1.other.test/",
    "http://192.0.2.1/",
    "https://user:hunter2@other.test/",
    "ftp://localhost/",
    "hunter2",
  ])("refuses %s without quoting it", (text) => {
    expect(() => full(text)).toThrow("AWS_CONTAINER_CREDENTIALS_FULL_URI");
    expect(() => full(text)).not.toThrow("hunter2");
  });
});

describe("stsUrl", () => {
  const all = { AWS_ENDPOINT_URL: "http://all.test", AWS_ENDPOINT_URL_S3: "http://s3.test" };

  it.each([
    [{}, "", "https://sts.us-east-1.amazonaws.com/"],
    [{}, "cn-north-1", "https://sts.cn-north-1.amazonaws.com.cn/"],
    [{ AWS_REGION: "a-1" }, "b-2", "https://sts.a-1.amazonaws.com/"],
    [all, "", "http://all.test/"],
    [{ ...all, AWS_ENDPOINT_URL_STS: "https://sts.test/x" }, "", "https://sts.test/x"],
  ])("for %j and the region %j is %s", (variables, region, url) => {
    expect(stsUrl(variables, region).href).toBe(url);
  });
});
