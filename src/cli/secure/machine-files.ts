import { isIP } from "node:net";
import { join } from "node:path";
import { tomlLine } from "../../host/config/toml-text.ts";
import { type CertificateRequest, issueCertificate } from "../certificates/issue-certificate.ts";
import { writePrivateFile } from "../private-file.ts";
import type { Authority } from "./authority.ts";

export const CERTIFICATE_YEARS = 5;

export interface Machine {
  readonly id: number;
  readonly address: string;
  /** The addresses to join through. Empty for a node that is the only member. */
  readonly join: readonly string[];
}

export function writeClientFiles(folder: string, issuer: Authority): void {
  writeCertificate(folder, issuer, { use: "client" });
}

/** Writes a node's certificate, and settings that expect the files in `installDir`. */
export function writeNodeFiles(
  folder: string,
  issuer: Authority,
  machine: Machine,
  installDir: string,
): void {
  const { id, address } = machine;
  const colon = address.lastIndexOf(":");
  const host = address.slice(0, colon).replace(/^\[|\]$/g, "");
  writeCertificate(folder, issuer, { use: "node", hosts: [host] });
  // A machine's own name often resolves to a loopback address there.
  const isName = isIP(host) === 0 && host !== "localhost";
  const lines = [
    "[cluster]",
    tomlLine("node_id", id),
    tomlLine("listen_address", isName ? `0.0.0.0${address.slice(colon)}` : address),
    tomlLine("advertise_address", address),
    ...(machine.join.length > 0 ? [tomlLine("join", machine.join)] : []),
    "",
    "[tls]",
    ...["ca", "cert", "key"].map((name) => tomlLine(name, `${installDir}/${name}.pem`)),
    // Users are part of the data, so they cannot protect a node that has not received it yet.
    tomlLine("client_auth", "require"),
    tomlLine("cluster_secret", issuer.clusterSecret),
  ];
  writePrivateFile(join(folder, "node.toml"), `${lines.join("\n")}\n`);
}

function writeCertificate(
  folder: string,
  issuer: Authority,
  request: Pick<CertificateRequest, "use" | "hosts">,
): void {
  const { cert, key } = issueCertificate({ ...request, issuer, years: CERTIFICATE_YEARS });
  writePrivateFile(join(folder, "ca.pem"), issuer.cert);
  writePrivateFile(join(folder, "key.pem"), key);
  writePrivateFile(join(folder, "cert.pem"), cert);
}
