import { filesSync } from "../../../../platform/threads/files-sync.ts";
import { pemText } from "../../../../platform/user-files/pem-formats.ts";
import { type FileFormat, readUserFileSync } from "../../../../platform/user-files/user-file.ts";
import { type DerElement, decodeDer, TAG } from "../../../certificates/der.ts";

/**
 * A file with a certificate revocation list, in DER or PEM. As in etcd, only the serial numbers
 * count, and a change applies to the next connection. OpenSSL's own check would differ: it rejects
 * every certificate if the list has expired or if one CA of the chain has no list.
 */
export class RevocationList {
  readonly path: string;
  #read: { readonly stamp: string; readonly serials: ReadonlySet<bigint> } | undefined;

  constructor(path: string) {
    this.path = path;
  }

  /** Returns the revoked serial numbers. Throws if the file is unreadable or malformed. */
  serials(): ReadonlySet<bigint> {
    const { ctimeNs, size, ino } = filesSync.stat(this.path, { bigint: true });
    const stamp = `${ctimeNs} ${size} ${ino}`;
    if (this.#read?.stamp !== stamp) {
      this.#read = { stamp, serials: readUserFileSync(this.path, listFile) };
    }
    return this.#read.serials;
  }
}

const listFile: FileFormat<ReadonlySet<bigint>> = {
  what: "a revocation list in DER or PEM",
  // Enough for millions of certificates.
  bytesMax: 256 * 1024 * 1024,
  parse(bytes, refuse) {
    const [, ...blocks] = pemText(bytes, refuse).split("-----BEGIN X509 CRL-----");
    try {
      return new Set((blocks.length === 0 ? [bytes] : blocks.map(decodeBlock)).flatMap(revoked));
    } catch (cause) {
      return refuse("is not a complete certificate revocation list", undefined, cause);
    }
  },
};

/** Skipping a list that is cut off would admit the certificates that it revokes. */
function decodeBlock(block: string): Buffer {
  const [, base64] = /^([^-]+)-----/.exec(block) ?? [];
  if (base64 === undefined) throw malformed();
  return Buffer.from(base64, "base64");
}

/** Reads the entries of a list, which follow its dates (RFC 5280, section 5.1). */
function revoked(list: Buffer): readonly bigint[] {
  const fields = inside(inside(decodeDer(list)[0])[0]);
  const dateAt = fields.findIndex(({ tag }) => tag === TAG.utcTime || tag === TAG.generalizedTime);
  if (dateAt < 0) throw malformed();
  const entries = fields.slice(dateAt).find(({ tag }) => tag === TAG.sequence);
  return (entries === undefined ? [] : inside(entries)).map((entry) => {
    const [serial] = inside(entry);
    if (serial?.tag !== TAG.integer) throw malformed();
    return BigInt(`0x${serial.content.toString("hex")}`);
  });
}

function inside(element: DerElement | undefined): readonly DerElement[] {
  if (element?.tag !== TAG.sequence) throw malformed();
  return decodeDer(element.content);
}

function malformed(): Error {
  return new Error("it is not a certificate revocation list");
}
