import { generateKeyPairSync, X509Certificate } from "node:crypto";
import { rootCertificates } from "node:tls";
import { describe, expect, it } from "vitest";
import { CERTIFICATE_FILE, KEY_FILE } from "../../src/platform/user-files/pem-formats.ts";
import { parseUserFile } from "../../src/platform/user-files/user-file.ts";

const [one, two] = rootCertificates.map((pem) => `${pem}\n`) as [string, string];
const { privateKey } = generateKeyPairSync("ec", { namedCurve: "prime256v1" });
const form = { type: "pkcs8", format: "pem" } as const;
const key = String(privateKey.export(form));

describe("CERTIFICATE_FILE", () => {
  const parse = (content: string | Buffer) =>
    parseUserFile(Buffer.from(content), CERTIFICATE_FILE, "ca.pem");

  it.each([
    ["UTF-16", Buffer.from(`\ufeff${one}${two}`.replaceAll("\n", "\r\n"), "utf16le")],
    ["CR line endings", `${one}${two}`.replaceAll("\n", "\r")],
    ["two files with byte order marks", `\ufeff${one}\ufeff${two}`],
  ])("reads %s", (_, content) => {
    expect(parse(content).pem.toString()).toBe(one + two);
  });

  it.each([
    ["a comment in Windows-1252", Buffer.from(`friendlyName: Büro\n${one}`, "latin1")],
    ["a certificate that is commented out", `${two.replace(/^/gm, "#")}\n${one}`],
    ["a key", key + one],
    ["DER", new X509Certificate(one).raw],
  ])("finds the certificate in a file with %s", (_, content) => {
    const { first, pem } = parse(content);
    expect(first.raw).toEqual(new X509Certificate(one).raw);
    expect(pem.toString()).toContain("-----END CERTIFICATE-----");
  });

  it.each([
    ["is empty", "\ufeff\r\n"],
    ["is not a PEM certificate", key],
    ["is damaged or cut off in certificate 2 of 2", one + two.slice(0, 200)],
    ["is damaged or cut off in certificate 1 of 1", one.replaceAll("\n", "\\n")],
    ["contains UTF-16", Buffer.concat([Buffer.from(one), Buffer.from(two, "utf16le")])],
  ])("reports a file that %s", (problem, content) => {
    expect(() => parse(content)).toThrow(`ca.pem ${problem}`);
  });
});

describe("KEY_FILE", () => {
  const parse = (text: string) => parseUserFile(Buffer.from(text), KEY_FILE, "key.pem");

  it("finds the key after a certificate", () => {
    expect(parse(one + key).key.equals(privateKey)).toBe(true);
  });

  it.each([
    ["key.pem is empty", ""],
    ["key.pem is not an unencrypted PEM private key; specify", one],
    ["key.pem is damaged or cut off", key.slice(0, 100)],
    ["its passphrase", String(privateKey.export({ ...form, cipher: "aes128", passphrase: "a" }))],
  ])("reports: %s", (message, text) => {
    expect(() => parse(text)).toThrow(message);
  });
});
