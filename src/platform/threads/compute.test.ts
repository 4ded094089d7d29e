import { scryptSync } from "node:crypto";
import { deflateSync, gzipSync } from "node:zlib";
import { expect, it } from "vitest";
import { decompress, scrypt } from "./compute.ts";

it("derives the key of crypto.scrypt from views of larger buffers", async () => {
  const [password, salt] = [Buffer.from("..password").subarray(2), Buffer.from("salt")];
  expect(await scrypt(password, salt, 16, { N: 16 })).toEqual(
    scryptSync("password", "salt", 16, { N: 16 }),
  );
});

it("decompresses again after bad and after oversized input", async () => {
  const results = await Promise.allSettled([
    decompress("gunzip", Buffer.from("not gzip"), {}),
    decompress("gunzip", gzipSync("too long"), { maxOutputLength: 3 }),
    decompress("inflate", deflateSync("text"), {}),
  ]);
  expect(results).toMatchObject([
    { reason: { code: "Z_DATA_ERROR" } },
    { reason: { code: "ERR_BUFFER_TOO_LARGE" } },
    { value: Buffer.from("text") },
  ]);
});
