import { demandWithUnit } from "./describe-settings.ts";
import { type ConfigSetting, SETTINGS } from "./schema.ts";
import { snakeCase } from "./setting-table.ts";

const INTRODUCTION = `# Configuration

Every setting has a default. To change a setting in your application, pass it to \`SharedEngine.start\`:

\`\`\`ts example
import { SharedEngine } from "d-engine";

await using engine = await SharedEngine.start("./data", {
  backupTo: "s3://my-bucket/my-app",
  closeTimeoutMs: 30_000,
});
await engine.client().put("greeting", "hello");
\`\`\`

On one machine, you rarely need more than [\`[server]\`](#server), [\`[store]\`](#store) and [\`[backup]\`](#backup).

The tables below list each setting by its key in a configuration file. The option in code is the same name in camel
case, and the flag is the same name with hyphens: \`close_timeout_ms\`, \`closeTimeoutMs\` and \`--close-timeout-ms\`. If a
table shows a flag in parentheses, the option is named after that flag: \`--backup-to\` is \`backupTo\`.

## Use a file or environment variables

A server that you run with \`d-engine start\` can read its settings from a TOML file:

\`\`\`toml
[cluster]
initial_cluster = "10.0.0.{1..3}:9081"

[raft.election]
election_timeout_ms = 1500
\`\`\`

\`\`\`sh example
d-engine config check --config node.toml    # lists invalid settings, and warns of unusable TLS files
d-engine config print --config node.toml    # shows every value and its source, but no secrets
d-engine config defaults > node.toml        # writes all settings, commented out
d-engine start --config node.toml
\`\`\`

A setting can come from any of these sources. Later rows override earlier ones:

| Source | Example |
| --- | --- |
| file, \`--config\` or \`CONFIG_PATH\` | \`election_timeout_ms = 1500\` in \`[raft.election]\` |
| environment | \`D_ENGINE__RAFT__ELECTION__ELECTION_TIMEOUT_MS=1500\` |
| flag of \`d-engine start\` | \`--election-timeout-ms 1500\` |
| option of \`SharedEngine.start\` and the other engines, or \`overrides\` of \`loadConfig\` | \`electionTimeoutMs: 1500\` |

An engine in your application reads no file and no \`D_ENGINE__\` variable by itself. It reads only the \`AWS_\` variables
for [backups](backups.md). To use a file or the environment there, call \`loadConfig\`:

\`\`\`ts example
import { loadConfig, SharedEngine } from "d-engine";

const config = loadConfig({ file: "node.toml", environment: process.env });
await using engine = await SharedEngine.start(config);
await engine.waitReady();
\`\`\`

A node does not start if its file has an unknown key, a duplicate key or an invalid value. The error lists every such
problem. Empty variables are ignored. Relative paths are resolved against the working directory, and the data directory
may also be a \`file://\` URL. In flags and variables, settings that end in \`_ms\` also take a unit: \`500ms\`, \`30s\`,
\`5m\`, \`2h\` or \`1d\`.

Node.js's \`--env-file\` can leave a byte order mark or whitespace in a variable's name. \`loadConfig\` and \`d-engine start\`
read such a variable all the same. Your own code and the S3 client do not, so an engine warns of such a name if it starts
with \`AWS_\` or contains \`BACKUP\`.
`;

/** The sections that a reader with one machine needs. The others follow in the order of the table. */
const FIRST_SECTIONS = ["server", "store", "backup"];

const RULES = `## Rules and limits of settings

A setting that is marked "first start only" is stored when the data directory is created. Later changes are ignored.

A setting that is marked "adapts if not set" [follows the size of the store](reference/data-directory.md#how-the-files-grow). If you set it, the
node uses your value as it is, even if that value is the default.

The members of a cluster may have [different settings](operations.md#members-with-different-settings), so you can change a
setting on one node at a time.

Some settings depend on each other:

- \`election_timeout_ms\` must be at least three times \`heartbeat_interval_ms\`.
- \`lease_duration_ms\` must be below \`election_timeout_ms\` × (1 − \`clock_drift_max\`).
- \`segment_bytes\` must hold a key, two values and 4 KiB.
- \`request_bytes_max\` must hold a key, two values and 64 KiB.
- \`log_bytes_max\` must be at least \`log_tail_bytes\` + \`snapshot_log_bytes\` + four segments.
- \`join\` and \`initial_cluster\` are mutually exclusive.
`;

/** Notes that follow a section's table and apply to several of its settings. */
const NOTES: Readonly<Record<string, string>> = {
  "raft.backpressure": `A node that has reached one of these limits rejects further requests with \`RATE_LIMITED\`.
`,
  "raft.watch": `When a watch's reader falls behind by more than these limits, the node drops its unread events. d-engine's clients
and the etcd API then resume the watch from the history, so it misses nothing, and fails only if that part of the history
has been compacted. Other gRPC clients get \`WATCH_BUFFER_OVERFLOW\`, and must resume the watch themselves.
`,
  limits: `These limits apply to every client and [transport](security.md#limits), even before authentication. Oversized requests
and responses fail with \`INVALID_REQUEST\`. A node logs each limit that is reached, at most once every ten seconds. To a
client, a refused connection looks like a node that is down, so \`connections_max\` must be high enough for all clients
and members, including idle ones. Processes that share the data directory have a separate allowance of the same size.

Some limits have no setting of their own:

- **Unread requests.** A connection is closed if it sends 16 MiB more than the node can read, or 2 MiB more in one call.
- **Unfinished requests** of all connections share one memory limit. The limit is the largest of 128 MiB, twice
  \`pending_proposal_bytes_max\`, and eight times \`request_bytes_max\`. At the limit, the connection that uses the most
  memory loses its newest calls. Those calls fail with \`RATE_LIMITED\` if they have not started, and are
  canceled otherwise.
- **Unread responses.** A client's reads wait while 8 MiB of its responses are unread. The unread responses of all
  clients may reach twice \`unsent_bytes_max\`. The node then ends the calls of the clients that have not read for the
  longest time. It spares a client that has read within the last second.
- **Fields** are counted before a request is decoded. For a request over 1 KiB, the user is checked first. A request may
  have 1,024 fields outside lists, 24 levels of nesting and strings of 16 KiB. A list may have 1,024 items. The
  exceptions are the keys of a read (10,000), transactions (\`txn_operations_max\`) and operation streams (twice their
  window). The largest transactions block the event loop for about 0.1 s.
- **Scans in a transaction** delay later writes. Range compares and range reads at past revisions may together visit up
  to 12.8 million keys and events. In a larger store, they may visit 128 times as many as the store or its history has.
- **A member's appends and snapshots** may exceed \`request_bytes_max\`, up to 1 GiB, once it has passed the handshake.
  A node receives one such message at a time, in addition to the memory above.
- **Compressed messages** are decompressed one at a time per call, and two at a time per process. \`request_bytes_max\`
  applies before and after.
- **HTTP/1.1** serves one request per connection at a time. The admin port waits 5 s for a request, also when idle.
`,
};

const UPSTREAM = `## Files of d-engine for Rust

You can keep using a configuration file or variables (\`RAFT__CLUSTER__NODE_ID\`) from d-engine for Rust. Keys with an
equivalent are accepted, and \`d-engine config print\` shows their names here. All other keys are rejected rather than
silently ignored, and \`d-engine config check\` says what to do instead. In variables, a leading \`RAFT__\`
is optional. The client also works with [servers in Rust](migrating.md#from-d-engine-for-rust).
`;

/** Generates `docs/configuration.md`. */
export function configurationPage(): string {
  const sections = [...new Set([...FIRST_SECTIONS, ...SETTINGS.map(({ section }) => section)])];
  return [INTRODUCTION, ...sections.map(sectionText), RULES, UPSTREAM].join("\n");
}

function sectionText(section: string): string {
  const own = SETTINGS.filter((setting) => setting.section === section);
  const notes = NOTES[section];
  return [
    `## \`[${section}]\``,
    "",
    "| Key | Default (allowed) | Meaning |",
    "| --- | --- | --- |",
    ...own.map(row),
    "",
    ...(notes === undefined ? [] : [notes]),
  ].join("\n");
}

function row(setting: ConfigSetting): string {
  const { key, usual, description, name, flag } = setting;
  const shown =
    usual === undefined || usual === ""
      ? allowed(setting)
      : `\`${String(usual)}\` (${allowed(setting)})`;
  const meaning = `${description[0]!.toUpperCase()}${description.slice(1)}.`;
  // Show the flag only if it cannot be derived from the key.
  const other = snakeCase(name) === key ? "" : ` (\`${flag}\`)`;
  return `| \`${key}\`${other} | ${shown} | ${meaning} |`;
}

/** Abbreviates the allowed values: `1–64` for a range, the non-default options for a choice. */
function allowed({ rule, usual, ...setting }: ConfigSetting): string {
  if (rule.kind === "choice") {
    const others = rule.choices.filter((choice) => choice !== usual);
    return others.map((choice) => `\`${choice}\``).join(", ");
  }
  const words = demandWithUnit({ ...setting, rule, usual })
    .replace(/^(?:An integer from|A number from|An?) |\.$/g, "")
    .replace(/^([\d.]+) to ([\d.]+)$/, "$1–$2")
    .replaceAll("|", "\\|");
  return `${words[0]!.toLowerCase()}${words.slice(1)}`;
}
