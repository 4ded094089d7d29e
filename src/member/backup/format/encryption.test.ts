import crypto, { createHash, randomBytes } from "node:crypto";
import { buffer } from "node:stream/consumers";
import { beforeAll, describe, expect, it } from "vitest";
import { reportSuccessAsUndefined } from "../../../../tools/checks/undefined-success.ts";
import { BackupKey } from "./backup-key.ts";
import { decrypted, encrypted } from "./encryption.ts";

const secret = "correct horse battery staple";
const [header, plainChunk, chunk] = [80, 65_536, 65_552];

const own = new BackupKey(secret);

const encrypt = (plain: Buffer) => buffer(encrypted([plain], own, "its-name"));
const decrypt = (pieces: readonly Buffer[], key = own, name?: string) =>
  buffer(decrypted(pieces, key, "the-file", name));

function flipped(bytes: Buffer, at: number): Buffer[] {
  const copy = Buffer.from(bytes);
  copy[at]! ^= 1;
  return [copy];
}

describe("an encrypted backup", () => {
  const plain = randomBytes(3 * plainChunk);
  let file: Buffer;
  beforeAll(async () => {
    file = await encrypt(plain);
  });

  it("decrypts from pieces of any size", async () => {
    const cuts = [0, 1, 47, 81, header + chunk, header + chunk + 1, file.length];
    const pieces = cuts.slice(1).map((end, at) => file.subarray(cuts[at], end));
    expect(await decrypt(pieces)).toEqual(plain);
  });

  it("has a new cipher key each time, and hides its content", async () => {
    const again = await encrypt(plain);
    expect(again.subarray(header, header + 32)).not.toEqual(file.subarray(header, header + 32));
    expect(file.includes(plain.subarray(0, 32))).toBe(false);
  });

  it("stays readable in the format of 0.3.0", async () => {
    const stored = Buffer.from(
      "ZGVuZ2VuYzE2QL9peBLRKWs9ZtzAMotkYoI+eo7k3GSg+LOfT/L5kAnYxFpLfyKUy0T+pb6tOQA3PspV2RSkj+j/RQL7",
      "base64",
    );
    expect(String(await decrypt([stored]))).toBe("hello");
  });

  it("ignores a final newline in the secret, also where 0.3.0 did not", async () => {
    expect(await decrypt([file], new BackupKey(`${secret}\r\n`))).toEqual(plain);
    const withNewline = Buffer.from(
      "ZGVuZ2VuYzEHBwcHBwcHBwcHBwcHBwcHmtuN2V+IfxmzgRjArhUaBbg5S3cHJDv0mZfYr6z2ji7hvUAOvd7fn8N0FK6W",
      "base64",
    );
    expect(String(await decrypt([withNewline], new BackupKey(secret)))).toBe("hello");
  });

  it("is bound to its name, unless the reader does not ask", async () => {
    expect(await decrypt([file], own, "its-name")).toEqual(plain);
    await expect(decrypt([file], own, "another")).rejects.toThrow("written under another name");
    const forged = Buffer.concat([file.subarray(0, 56), Buffer.alloc(16)]);
    const hash = createHash("sha256").update(forged).digest().subarray(0, 8);
    await expect(decrypt([forged, hash, file.subarray(header)])).rejects.toThrow("authentication");
  });

  it.each([
    { key: "another key of enough length", says: "the-file is encrypted with a different key" },
    { key: "", says: "the-file is encrypted; set D_ENGINE__BACKUP__KEY" },
  ])("tells a wrong key from damage: $says", async ({ key, says }) => {
    await expect(decrypt([file], new BackupKey(key))).rejects.toMatchObject({
      code: "INVALID_REQUEST",
      message: expect.stringContaining(says),
    });
  });

  const part = (at: number) => file.subarray(header + at * chunk, header + (at + 1) * chunk);
  it.each([
    { name: "a flipped bit in the salt", pieces: () => flipped(file, 10) },
    { name: "a flipped bit in a chunk", pieces: () => flipped(file, header + chunk + 5) },
    { name: "a missing last chunk", pieces: () => [file.subarray(0, -chunk)] },
    { name: "swapped chunks", pieces: () => [file.subarray(0, header), part(1), part(0), part(2)] },
    { name: "appended bytes", pieces: () => [file, Buffer.of(0)] },
    { name: "only a header", pieces: () => [file.subarray(0, header)] },
    { name: "no bytes", pieces: () => [] },
  ])("is damaged with $name", async ({ pieces }) => {
    await expect(decrypt(pieces())).rejects.toMatchObject({ code: "DATA_CORRUPTION" });
  });
});

it("derives a key if scrypt reports success with undefined", async () => {
  reportSuccessAsUndefined(crypto, "scrypt");
  const file = await buffer(encrypted([Buffer.from("a")], new BackupKey(secret), "its-name"));
  expect(file.length).toBeGreaterThan(header);
});
