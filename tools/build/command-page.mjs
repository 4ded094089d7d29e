/** Renders the command reference from the command line's own definitions and help texts. */
import { processIo } from "../../src/cli/cli-io.ts";
import { buildProgram, runCli } from "../../src/cli/run-cli.ts";

/**
 * @typedef {import("commander").Command} Command
 * @typedef {import("commander").Option} Option
 */

const streams = processIo();
const list = new Intl.ListFormat("en-GB");
/** A command that takes more options of a group than this links to the group without naming them. */
const namedOptionsMax = 4;

/** The order of the page. A reader with one machine can stop before "Servers". */
const parts = [
  { title: "Look at your application", names: "status console queue schedules locks space" },
  { title: "Back up and repair", names: "snapshot export import compact repair" },
  { title: "Read and write keys", names: "ls get put delete scan watch cas txn lease" },
  { title: "Run a command under a lock", names: "lock elect" },
  { title: "Servers", names: "start config secure auth user role" },
  { title: "Clusters", names: "member leader verify rescue etcd" },
];

/** Options that a few commands share. An option belongs to a group if all of `commands` have it. */
const sharedBy = [
  { title: "Queue options", commands: ["queue show", "queue retry"] },
  { title: "Removal options", commands: ["queue remove", "queue delete"] },
  { title: "Backup options", commands: ["snapshot restore", "snapshot list"] },
  { title: "Range options", commands: ["get", "delete"] },
  { title: "Read options", commands: ["get", "scan"] },
  { title: "Lock options", commands: ["lock", "elect"] },
  { title: "Node options", commands: ["start", "config check"] },
  { title: "Password options", commands: ["user add", "user passwd"] },
  { title: "Permission options", commands: ["role grant-permission", "role revoke-permission"] },
  { title: "Membership options", commands: ["member add", "member remove"] },
  { title: "New cluster options", commands: ["snapshot restore", "etcd import"] },
  { title: "Restore point options", commands: ["snapshot restore", "snapshot inspect"] },
];

/** @typedef {{ title: string, options: readonly Option[] }} Group */

const introduction = `Run these commands as \`npx d-engine COMMAND\` in a project that has installed the package. On one machine, pass
your application's data directory, as in \`npx d-engine queue list --data-dir ./data\`. Add \`--help\` to a command to
print its description and options.`;

/** @param {string} notice the page's first line */
export async function commandPage(notice) {
  const program = buildProgram(captured().io, async () => undefined);
  const commands = descendantsOf(program);
  const groups = groupsOf(commands);
  const ordered = parts.map(({ title, names }) => ({
    title,
    members: names.split(" ").map((name) => find(commands, name)),
  }));
  const listed = ordered.flatMap(({ members }) => members);
  const missing = program.commands.find((command) => !listed.includes(command));
  if (missing !== undefined) throw new Error(`command-page.mjs: add ${missing.name()} to a part`);
  const sections = await Promise.all(
    listed.flatMap((top) => [top, ...descendantsOf(top)]).map((one) => section(one, groups)),
  );
  return `${[
    notice,
    "# Command reference",
    introduction,
    ...ordered.map(({ title, members }) =>
      table(
        [title, "Purpose"],
        members.map((each) => [`[\`${each.name()}\`](#${each.name()})`, each.description()]),
      ),
    ),
    "The [shared options](#shared-options) and the [exit codes](#exit-codes) are at the end of this page.",
    ...sections.flat(),
    "## Shared options",
    "Each command above says which of these options it takes.",
    ...groups.flatMap(({ title, options }) => [`### ${title}`, optionTable(program, options)]),
    "## Exit codes",
    ...notesOf(program, await helpOf([])),
  ].join("\n\n")}\n`;
}

/** @param {readonly Command[]} commands @param {string} path */
function find(commands, path) {
  const found = commands.find((command) => pathOf(command).join(" ") === path);
  if (found === undefined) throw new Error(`command-page.mjs: there is no command ${path}`);
  return found;
}

/** Puts each shared option into the first group that fits. @param {readonly Command[]} commands */
function groupsOf(commands) {
  /** @type {Group[]} */
  const groups = [{ title: "Connection options", options: connectionOptions(commands) }];
  for (const { title, commands: paths } of sharedBy) {
    const users = paths.map((path) => find(commands, path));
    const options = (users[0]?.options ?? []).filter(
      (option) =>
        !option.hidden &&
        users.every((user) => has(user, option)) &&
        !groups.some((group) => has(group, option)),
    );
    groups.push({ title, options });
  }
  return groups;
}

/** @param {{ options: readonly Option[] }} owner @param {Option} option */
const has = ({ options }, option) => options.some((other) => isSame(option, other));

/** @param {Command} command @returns {Command[]} */
function descendantsOf(command) {
  return command.commands.flatMap((child) => [child, ...descendantsOf(child)]);
}

/** @param {Command} command @returns {string[]} */
function pathOf(command) {
  return command.parent === null ? [] : [...pathOf(command.parent), command.name()];
}

/** @param {Option} one @param {Option} other */
function isSame(one, other) {
  return (
    one.flags === other.flags &&
    one.description === other.description &&
    String(one.defaultValue ?? false) === String(other.defaultValue ?? false)
  );
}

/** Returns the options that most commands with `--endpoints` have. @param {readonly Command[]} commands */
function connectionOptions(commands) {
  const remote = commands.filter(({ options }) => options.some(isEndpoints));
  return (remote[0]?.options ?? []).filter((option) => {
    const users = remote.filter((command) => has(command, option));
    return users.length > remote.length / 2;
  });
}

const isEndpoints = (/** @type {Option} */ { long }) => long === "--endpoints";

/** @param {Command} command @param {readonly Group[]} groups */
async function section(command, groups) {
  const path = pathOf(command);
  const heading = `${"#".repeat(path.length + 1)} ${path.join(" ")}`;
  const help = await helpOf(path);
  // `etcd serve` parses its own flags and prints its own help.
  if (!help.startsWith(command.helpInformation().trimEnd())) return [heading, block(help)];
  const own = command.options.filter(
    (option) => !option.hidden && !groups.some((group) => has(group, option)),
  );
  const taken = groups.flatMap((group) => mention(command, group));
  const text = command.description();
  return [
    heading,
    `\`d-engine ${path.join(" ")} ${command.usage()}\``,
    `${escaped(text.charAt(0).toUpperCase() + text.slice(1))}.`,
    ...(own.length > 0 || command.registeredArguments.some(({ description }) => description)
      ? [optionTable(command, own)]
      : []),
    ...(taken.length === 0
      ? []
      : [`${own.length > 0 ? "Also takes" : "Takes"} ${list.format(taken)}.`]),
    ...notesOf(command, help),
  ];
}

/** Says which options of a group a command takes, with a link. @param {Command} command @param {Group} group */
function mention(command, { title, options }) {
  const url = `#${title.toLowerCase().replaceAll(" ", "-")}`;
  const taken = options.filter((option) => has(command, option));
  if (taken.length <= namedOptionsMax) {
    return taken.map(({ long }) => `[\`${long}\`](${url})`);
  }
  const missing = options.filter(({ long }) => !command.options.some((one) => one.long === long));
  const except = missing.map(({ long }) => `\`${long}\``).join(", ");
  return [`the [${title.toLowerCase()}](${url})${except && ` (except ${except})`}`];
}

/** Returns the examples and notes that follow the list of options. @param {Command} command @param {string} help */
function notesOf(command, help) {
  const notes = help.slice(command.helpInformation().length).trim();
  return notes === "" ? [] : [block(notes)];
}

/** @param {Command} command @param {readonly Option[]} options */
function optionTable(command, options) {
  const help = command.createHelp();
  return table(
    ["Argument or option", "Meaning"],
    [
      ...help
        .visibleArguments(command)
        .map((each) => [`\`${each.name()}\``, help.argumentDescription(each)]),
      ...options.map((each) => [
        `\`${each.flags}\``,
        help.optionDescription(each).replace(" (default: false)", ""),
      ]),
    ],
  );
}

/** @param {readonly string[]} header @param {readonly string[][]} rows a name and its description */
function table(header, rows) {
  const body = rows.map(([name = "", text = ""]) => [name, escaped(text)]);
  return [header, ["---", "---"], ...body]
    .map((cells) => `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`)
    .join("\n");
}

/** Keeps Markdown from reading help text as HTML or emphasis. Code spans stay. @param {string} text */
function escaped(text) {
  return text.replace(/`[^`]*`|[<*]|__/g, (found) => (found[0] === "`" ? found : `\\${found}`));
}

const block = (/** @type {string} */ text) => `\`\`\`text\n${text.trim()}\n\`\`\``;

/** @param {readonly string[]} path */
async function helpOf(path) {
  const { io, texts } = captured();
  const exitCode = await runCli([...path, "--help"], io);
  if (exitCode !== 0) throw new Error(`${path.join(" ")} --help failed: ${texts.join("")}`);
  return texts.join("");
}

function captured() {
  /** @type {string[]} */
  const texts = [];
  const write = (/** @type {string | Uint8Array} */ text) => void texts.push(String(text));
  return { texts, io: { ...streams, out: write, err: write } };
}
