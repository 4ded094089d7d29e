import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import type { FileFormat, Refuse } from "./user-file.ts";
import { userPem } from "./user-text.ts";

/** A bundle of all public CAs has about 200 KiB. */
const bytesMax = 16 * 1024 * 1024;
/** As in OpenSSL, a certificate that does not start its line is a comment. */
const certificateStart = /^(?=-----BEGIN (?:TRUSTED |X509 )?CERTIFICATE-----)/m;
const derSequence = 0x30;

/**
 * One or more certificates in PEM, or one in DER, as Windows exports it. Each is checked, because
 * Node.js silently ignores a CA that it cannot parse, and all that follow it.
 */
export const CERTIFICATE_FILE: FileFormat<{ pem: Buffer; first: X509Certificate }> = {
  what: "a PEM certificate file",
  bytesMax,
  parse(bytes, refuse) {
    const text = pemText(bytes, refuse);
    const blocks = text.split(certificateStart).filter((part) => certificateStart.test(part));
    if (blocks.length === 0) {
      const problem = "is not a PEM certificate (no line starts with -----BEGIN CERTIFICATE-----)";
      if (bytes[0] !== derSequence) refuse(problem);
      const first = parsed(bytes, (cause) => refuse(problem, undefined, cause));
      return { pem: Buffer.from(first.toString()), first };
    }
    const [first] = blocks.map((block, index) =>
      parsed(Buffer.from(block, "latin1"), (cause) => {
        const problem = `is damaged or cut off in certificate ${index + 1} of ${blocks.length}`;
        return refuse(problem, "copy it again, with its line breaks", cause);
      }),
    );
    return { pem: Buffer.from(text, "latin1"), first: first! };
  },
};

/** An unencrypted private key in PEM. The file may also hold certificates. */
export const KEY_FILE: FileFormat<{ pem: Buffer; key: KeyObject }> = {
  what: "a PEM private key file",
  bytesMax,
  parse(bytes, refuse) {
    const text = pemText(bytes, refuse);
    const problem = "is not an unencrypted PEM private key";
    if (/^(?:-----BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: 4,ENCRYPTED)/m.test(text)) {
      refuse(problem, "remove its passphrase with 'openssl pkey'");
    }
    const pem = Buffer.from(text, "latin1");
    try {
      return { pem, key: createPrivateKey(pem) };
    } catch (cause) {
      if (!/-----BEGIN [A-Z ]*PRIVATE KEY-----/.test(text)) refuse(problem, undefined, cause);
      return refuse("is damaged or cut off", "copy it again, with its line breaks", cause);
    }
  },
};

/**
 * Returns a PEM file with one character for each byte, since the text around its blocks may have any
 * encoding. Removes byte order marks, also those of files that were concatenated.
 */
export function pemText(bytes: Buffer, refuse: Refuse): string {
  const text = Buffer.from(userPem(bytes))
    .toString("latin1")
    .replace(/\r\n?/g, "\n")
    .replace(/^\xef\xbb\xbf/gm, "");
  if (text.trim() === "") refuse("is empty");
  if (text.includes("-\0B\0E\0G\0I\0N")) {
    refuse("contains UTF-16 without a byte order mark at its start", "save it as UTF-8");
  }
  return text;
}

function parsed(bytes: Buffer, fail: (cause: unknown) => never): X509Certificate {
  try {
    return new X509Certificate(bytes);
  } catch (cause) {
    return fail(cause);
  }
}
