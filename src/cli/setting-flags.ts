import { type Command, Option } from "commander";
import { isDuration } from "../host/config/duration.ts";
import { type ConfigName, flagOf, tableRows } from "../host/config/setting-table.ts";

/** The flags that `--help` lists, with their defaults. All other settings have hidden flags. */
const SHOWN: { readonly [K in ConfigName]?: string } = {
  dataDir: "./data",
  listen: "",
  advertise: "",
  adminListen: "",
  console: "status",
  nodeId: "1, or auto with a pattern",
  initialCluster: "",
  join: "",
  joinAs: "promotable",
  clusterToken: "",
  foundWithout: "",
  zone: "",
  replaceAfterMs: "0",
  backupTo: "",
  backupLagMs: "10000",
  backupIntervalMs: "3600000",
  restoreIfEmpty: "false",
  tlsCert: "",
  tlsKey: "",
  tlsCa: "",
  tlsClientAuth: "none",
  electionTimeoutMs: "1000",
  heartbeatIntervalMs: "100",
  snapshotEntries: "1000000",
  snapshotLogBytes: "268435456",
  snapshotBytesPerSecond: "0",
  logTailBytes: "1073741824",
  logBytesMax: "4294967296",
  segmentBytes: "67108864",
  valueBytesMax: "1048576",
  logLevel: "",
};

const SHORT: { readonly [K in ConfigName]?: string } = { dataDir: "-d", listen: "-l" };

const PLACEHOLDERS: { readonly [K in ConfigName]?: string } = {
  dataDir: "path",
  listen: "host:port",
  advertise: "host:port",
  adminListen: "host:port",
  console: "off|status|read-only|full",
  nodeId: "id|auto",
  initialCluster: "id=host:port,...|pattern",
  join: "host:port,...",
  joinAs: "promotable|read-only",
  clusterToken: "text",
  foundWithout: "id,...",
  zone: "text",
  clusterSecret: "text",
  backupTo: "location",
  backupKey: "text",
  backupEndpoint: "url",
  backupRegion: "region",
  backupSse: "AES256|aws:kms",
  backupSseKeyId: "id",
  tlsCert: "file",
  tlsKey: "file",
  tlsCa: "file",
  tlsClientAuth: "none|require",
  tlsMinVersion: "1.2|1.3",
  logLevel: "error|warn|info",
  defaultConsistency: "level",
  allowClientOverride: "true|false",
  restoreIfEmpty: "true|false",
  autoPromote: "true|false",
  etcd: "true|false",
};

/**
 * Adds `--config` and one flag per setting. Values stay strings so that they can be parsed and
 * validated together with the file and the environment.
 */
export function addSettingFlags(command: Command): Command {
  command.option(
    "-c, --config <file>",
    "TOML configuration file; environment variables and flags override it (default: $CONFIG_PATH)",
  );
  for (const { name, description } of tableRows()) {
    const short = SHORT[name] === undefined ? "" : `${SHORT[name]}, `;
    const usual = SHOWN[name] ? ` (default: ${SHOWN[name]})` : "";
    const option = new Option(
      `${short}${flagOf(name)} <${PLACEHOLDERS[name] ?? unitOf(name)}>`,
      `${description}${usual}`,
    );
    command.addOption(option.hideHelp(SHOWN[name] === undefined));
  }
  return command;
}

function unitOf(name: ConfigName): string {
  if (isDuration(name)) return "ms";
  return name.includes("Bytes") ? "bytes" : "n";
}
