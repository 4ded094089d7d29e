import { choice, type SettingRules } from "../../../base/settings/setting-rule.ts";
import type { SettingConflict } from "../../../raft/options.ts";
import type { TlsVersion } from "../../../wire/rpc/client/client-tls.ts";

/** TLS and peer authentication settings. Files are in PEM format. An empty string means not set. */
export interface SecuritySettings {
  /** Path to the node's certificate and any intermediates. Setting it enables TLS. */
  readonly tlsCert: string;
  /** Path to the unencrypted private key for `tlsCert`. */
  readonly tlsKey: string;
  /** Path to the CA certificates used to verify peers and client certificates. */
  readonly tlsCa: string;
  /** Whether all peers and clients must present a certificate signed by `tlsCa`. */
  readonly tlsClientAuth: "none" | "require";
  /** The minimum TLS version to accept. */
  readonly tlsMinVersion: TlsVersion;
  /**
   * A secret shared by all members, at least 16 characters long. If set, a node must prove that it
   * knows the secret to act as a peer.
   */
  readonly clusterSecret: string;
}

export const SECURITY_DEFAULTS: SecuritySettings = Object.freeze({
  tlsCert: "",
  tlsKey: "",
  tlsCa: "",
  tlsClientAuth: "none",
  tlsMinVersion: "1.2",
  clusterSecret: "",
});

export const SECURITY_RULES: SettingRules<SecuritySettings> = {
  tlsCert: { kind: "text" },
  tlsKey: { kind: "text" },
  tlsCa: { kind: "text" },
  tlsClientAuth: choice("none", "require"),
  tlsMinVersion: choice("1.2", "1.3"),
  clusterSecret: { kind: "text" },
};

/** A shorter secret could be guessed. */
const secretLengthMin = 16;

/** Finds security settings that conflict with each other. */
export function securityConflicts(settings: SecuritySettings): SettingConflict[] {
  const { tlsCert, tlsKey, tlsCa, tlsClientAuth, clusterSecret } = settings;
  const conflicts: SettingConflict[] = [];
  if ((tlsCert === "") !== (tlsKey === "")) {
    conflicts.push({
      settings: ["tlsCert", "tlsKey"],
      problem: "tlsCert and tlsKey must be set together",
      fix: "set both or neither",
    });
  }
  if (tlsCert === "" && tlsCa !== "") {
    conflicts.push({
      settings: ["tlsCa", "tlsCert"],
      problem: "tlsCa is set, but tlsCert is not",
      fix: "set tlsCert and tlsKey, or remove tlsCa",
    });
  }
  if (tlsClientAuth === "require" && (tlsCa === "" || tlsCert === "")) {
    conflicts.push({
      settings: ["tlsClientAuth", "tlsCa"],
      problem: "tlsClientAuth require needs tlsCert, tlsKey and tlsCa to verify certificates",
      fix: "set all three, or set tlsClientAuth to none",
    });
  }
  if (clusterSecret !== "" && clusterSecret.length < secretLengthMin) {
    conflicts.push({
      settings: ["clusterSecret"],
      problem: `clusterSecret is shorter than ${secretLengthMin} characters`,
      fix: 'generate a longer one, for example with "openssl rand -hex 32"',
    });
  }
  return conflicts;
}
