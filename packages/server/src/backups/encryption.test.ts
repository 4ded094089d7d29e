import { randomBytes } from "node:crypto";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { beforeAll, describe, expect, it } from "vitest";
import { decrypted, encrypted } from "./encryption.js";

const secret = "correct horse battery staple";
const [header, plainChunk, chunk] = [48, 65_536, 65_552];

const encrypt = (plain: Buffer) => buffer(encrypted(Readable.from([plain]), secret));
const decrypt = (pieces: readonly Buffer[], key = secret) =>
  buffer(decrypted(Readable.from(pieces), key, "the-file"));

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
    const cuts = [0, 1, 47, 49, header + chunk, header + chunk + 1, file.length];
    const pieces = cuts.slice(1).map((end, at) => file.subarray(cuts[at], end));
    expect(await decrypt(pieces)).toEqual(plain);
  });

  it("has a new salt each time, and hides its content", async () => {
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

  it.each([
    { key: "another key of enough length", says: "the-file is encrypted with a different key" },
    { key: "", says: "the-file is encrypted; set D_ENGINE__BACKUP__KEY" },
  ])("tells a wrong key from damage: $says", async ({ key, says }) => {
    await expect(decrypt([file], key)).rejects.toMatchObject({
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
