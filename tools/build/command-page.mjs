/** Renders the command reference from the command line's own definitions and help texts. */
import { processIo } from "../../packages/d-engine/dist/cli/cli-io.js";
import { buildProgram, runCli } from "../../packages/d-engine/dist/cli/run-cli.js";

/**
 * @typedef {import("commander").Command} Command
 * @typedef {import("commander").Option} Option
 */

const streams = processIo();

/** @param {string} notice the page's first line */
export async function commandPage(notice) {
  const program = buildProgram(captured().io, async () => undefined);
  const commands = descendantsOf(program);
  const shared = connectionOptions(commands);
  const sections = await Promise.all(commands.map((command) => section(command, shared)));
  return `${[
    notice,
    "# Command reference",
    "Run these as `npx d-engine COMMAND` in a project that has installed the package. `--help` prints the same text.",
    table(
      ["Command", "Purpose"],
      program.commands.map((each) => [`[\`${each.name()}\`](#${each.name()})`, each.description()]),
    ),
    ...notesOf(program, await helpOf([])),
    "## Connection options",
    "Commands that call a running engine take these options.",
    optionTable(program, shared),
    ...sections.flat(),
  ].join("\n\n")}\n`;
}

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
    String(one.defaultValue) === String(other.defaultValue)
  );
}

/** Returns the options that most commands with `--endpoints` have. @param {readonly Command[]} commands */
function connectionOptions(commands) {
  const remote = commands.filter(({ options }) => options.some(isEndpoints));
  return (remote[0]?.options ?? []).filter((option) => {
    const users = remote.filter(({ options }) => options.some((other) => isSame(option, other)));
    return users.length > remote.length / 2;
  });
}

const isEndpoints = (/** @type {Option} */ { long }) => long === "--endpoints";

/** @param {Command} command @param {readonly Option[]} shared */
async function section(command, shared) {
  const path = pathOf(command);
  const heading = `${"#".repeat(path.length + 1)} ${path.join(" ")}`;
  const help = await helpOf(path);
  // `etcd serve` parses its own flags and prints its own help.
  if (!help.startsWith(command.helpInformation().trimEnd())) return [heading, block(help)];
  const connects = command.options.some(isEndpoints);
  const own = command.options.filter(
    (option) => !option.hidden && !(connects && shared.some((other) => isSame(option, other))),
  );
  const missing = shared.filter(({ long }) => !command.options.some((one) => one.long === long));
  const except = missing.map(({ long }) => `\`${long}\``).join(", ");
  const text = command.description();
  return [
    heading,
    `\`d-engine ${path.join(" ")} ${command.usage()}\``,
    `${escaped(text.charAt(0).toUpperCase() + text.slice(1))}.`,
    ...(own.length > 0 || command.registeredArguments.some(({ description }) => description)
      ? [optionTable(command, own)]
      : []),
    ...(connects
      ? [`Takes the [connection options](#connection-options)${except && `, except ${except}`}.`]
      : []),
    ...notesOf(command, help),
  ];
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
