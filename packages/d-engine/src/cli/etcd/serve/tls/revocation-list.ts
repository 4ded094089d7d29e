import { readFileSync, statSync } from "node:fs";
import { type DerElement, decodeDer, TAG } from "./der.js";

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
    const { ctimeNs, size, ino } = statSync(this.path, { bigint: true });
    const stamp = `${ctimeNs} ${size} ${ino}`;
    if (this.#read?.stamp !== stamp) {
      this.#read = { stamp, serials: new Set(listsIn(readFileSync(this.path)).flatMap(revoked)) };
    }
    return this.#read.serials;
  }
}

function listsIn(file: Buffer): readonly Buffer[] {
  const blocks = [...file.toString("latin1").matchAll(/-----BEGIN X509 CRL-----([^-]+)-----/g)];
  return blocks.length === 0 ? [file] : blocks.map(([, base64]) => Buffer.from(base64!, "base64"));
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
