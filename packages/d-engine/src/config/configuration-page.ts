import { demandWithUnit } from "./describe-settings.js";
import { type ConfigSetting, SETTINGS } from "./schema.js";
import { snakeCase } from "./setting-table.js";

const INTRODUCTION = `# Configuration

To configure a node, write the settings that you want to change into a TOML file. Everything else keeps its default:

\`\`\`toml
[cluster]
initial_cluster = "10.0.0.{1..3}:9081"

[raft.election]
election_timeout_ms = 1500
\`\`\`

\`\`\`sh example
d-engine config check --config node.toml    # lists everything that is wrong
d-engine config print --config node.toml    # shows every value and its source, but no secrets
d-engine config defaults > node.toml        # writes all settings, commented out
d-engine start --config node.toml
\`\`\`

You can also set a value in other places. If there are several, the last one in this table wins:

| Place | Example |
| --- | --- |
| file, \`--config\` or \`CONFIG_PATH\` | \`election_timeout_ms = 1500\` in \`[raft.election]\` |
| environment | \`D_ENGINE__RAFT__ELECTION__ELECTION_TIMEOUT_MS=1500\` |
| flag of \`d-engine start\` | \`--election-timeout-ms 1500\` |
| option of \`EmbeddedEngine.start\`, or \`overrides\` of \`loadConfig\` | \`electionTimeoutMs: 1500\` |

An embedded engine only reads the file and the environment that you give it:

\`\`\`ts example
import { EmbeddedEngine, loadConfig } from "d-engine";

const config = loadConfig({ file: "node.toml", environment: process.env });
await using engine = await EmbeddedEngine.start(config);
await engine.waitReady();
\`\`\`

A node does not start with an unknown key, a duplicate key or an invalid value; the error lists all of them. Empty
variables are ignored, and relative paths start at the working directory.

Members may have different settings unless the tables say otherwise; [change them](upgrade.md#new-settings) on one node
after the other. Settings marked "first start only" are stored when the data directory is created, and ignored later.
Flags that are not named like their key are in parentheses.

Some settings depend on each other:

- \`election_timeout_ms\` must be at least three times \`heartbeat_interval_ms\`.
- \`lease_duration_ms\` must be below \`election_timeout_ms\` × (1 − \`clock_drift_max\`).
- \`segment_bytes\` must hold a key, two values and 4 KiB.
- \`log_bytes_max\` must be at least \`log_tail_bytes\` + \`snapshot_log_bytes\` + four segments.
- \`join\` and \`initial_cluster\` exclude each other.
`;

/** What concerns several settings of a section, behind their table. */
const NOTES: Readonly<Record<string, string>> = {
  "raft.backpressure": `A node that has reached one of these limits refuses further requests with \`RATE_LIMITED\`.
`,
  limits: `These limits hold for every client and [transport](security.md#limits), even before the client signs in. Requests and
answers that are too large fail with \`INVALID_REQUEST\`. The log names a limit that is reached, at most once in ten
seconds. To a client, a refused connection looks like a node that is down, so \`connections_max\` must leave room for all
clients and members, including idle ones. Processes that share the data directory may open that many again.

Some limits are fixed. A connection is closed if it sends 16 MiB more than the node can read, or 2 MiB more in one call.
A client's reads wait while 8 MiB of its answers are unread. If all clients together leave twice \`unsent_bytes_max\`
unread, the node ends the calls of those that have read nothing for the longest time, and for at least a second.
`,
};

const UPSTREAM = `## Files of d-engine for Rust

You can keep using a configuration file or variables (\`RAFT__CLUSTER__NODE_ID\`) of d-engine for Rust. Keys that mean the
same are accepted, and \`d-engine config print\` shows what they are called here. All others are refused, so that you
notice that they have no effect, and \`d-engine config check\` says what to do instead. In variables, a leading \`RAFT__\`
is optional. The client also works with [servers in Rust](migrating.md#from-d-engine-for-rust).
`;

/** `docs/configuration.md`, the whole of it. */
export function configurationPage(): string {
  const sections = [...new Set(SETTINGS.map(({ section }) => section))];
  return [INTRODUCTION, ...sections.map(sectionText), UPSTREAM].join("\n");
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
  // Flag and option follow from the key, but for a few.
  const other = snakeCase(name) === key ? "" : ` (\`${flag}\`)`;
  return `| \`${key}\`${other} | ${shown} | ${meaning} |`;
}

/** `An integer from 1 to 64.` is `1–64`, and of a choice what is not the default. */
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
