import { existsSync } from "node:fs";
import { basename, dirname, join, resolve, sep } from "node:path";
import { unescape as decodeUrl } from "node:querystring";
import { EngineError } from "../../base/errors.ts";
import { replacedFolderOf } from "./build-folder.ts";

/** Why a value cannot be what its user has meant. Neither text quotes it, or has a semicolon. */
export interface Mistake {
  /** Follows the value's name in a sentence. */
  readonly problem: string;
  readonly fix: string;
}

type Rule = readonly [pattern: RegExp, problem: string, fix: string];

const kept = "which env files treat as part of the value";
const escapeFix =
  "if a backslash has started an escape, use forward slashes, and otherwise remove the character";
const comment: Rule = [
  /\s#(?:\s|$)/,
  `has a trailing comment, ${kept}`,
  "move the comment to its own line",
];
const valueRules: readonly Rule[] = [
  [/^(["']).*\1$/s, `begins and ends with a quote, ${kept}`, "remove the quotes"],
  comment,
];

/** For one part of a path. They still match after a program has joined or resolved the path. */
const nameRules: readonly Rule[] = [
  [/\t/, "contains a tab", escapeFix],
  [/\n/, "contains a newline", escapeFix],
  [/\r/, "contains a carriage return", escapeFix],
  [/\p{Cc}/u, "contains a control character", escapeFix],
  // Node.js puts U+FFFD in place of such bytes in arguments and variables.
  [/\ufffd/, "contains bytes that are not UTF-8", "save the script or file that sets it as UTF-8"],
  [/^["'`\u2018\u201c\u201e]|^[^"]*"$/, `has a quote, ${kept}`, "remove the quotes"],
  comment,
  [/^[\s\p{Cf}]|[\s\p{Cf}]$/u, "has a stray space or an invisible character", "remove it"],
  [/^~(?:$|\\)/, "has a ~, which only a shell expands", "write out the home directory"],
  [
    /^\$[a-z]|\$[A-Z_{(]|%[A-Za-z_]\w{2,}%(?![\dA-F]{2})|\{\{.*\}\}|^<.*>$/,
    "has a variable that was not expanded",
    "write out its value",
  ],
  [
    /^(?:undefined|null|\[object \w+\])$/,
    "has undefined, null or [object …] as a name",
    "check the variable that it is built from",
  ],
  [
    /^[a-z]:(?:$|\\)/i,
    "has a Windows drive in the place of a folder",
    "use a path of this machine",
  ],
  [
    // `:memory:`, `memory://a` and `file:data` have always been names of directories.
    /^(?:s3:|https?:|arn:|file:\.)|[a-z\d](?<!memory):$/i,
    "has a URL in the place of a folder",
    "use a plain path, or an unchanged URL where one is allowed",
  ],
];

function firstMistake(rules: readonly Rule[], text: string): Mistake | undefined {
  const rule = rules.find(([pattern]) => pattern.test(text));
  return rule && { problem: rule[1], fix: rule[2] };
}

/** Finds what a shell would strip but an env file leaves. It suits any text, even a secret. */
export function valueMistake(text: string): Mistake | undefined {
  return firstMistake(valueRules, text);
}

/** Checks one part of a path, or of a prefix in a bucket. */
export function nameMistake(name: string): Mistake | undefined {
  return firstMistake(nameRules, name);
}

/** Returns the mistakes in a path from left to right. The working directory was not typed. */
function mistakesIn(given: string): { readonly path: string; readonly mistake: Mistake }[] {
  const found = [];
  for (let path = resolve(given); path !== dirname(path); path = dirname(path)) {
    const mistake = nameMistake(basename(path)) ?? encodingMistake(path);
    if (mistake === undefined || (process.cwd() + sep).startsWith(path + sep)) continue;
    found.unshift({ path, mistake });
  }
  return found;
}

/** Detects the `pathname` of a URL, as in `my%20app` beside the directory `my app`. */
function encodingMistake(path: string): Mistake | undefined {
  const name = basename(path);
  if (!/%(?:20|[C-F][\dA-F]%)/.test(name) || !existsSync(join(dirname(path), decodeUrl(name))))
    return undefined;
  return { problem: "is encoded like a URL", fix: "convert the URL with fileURLToPath" };
}

/** Checks the parts of a path that do not exist. What exists may have any name (rule: typed-paths). */
export function pathMistake(given: string): Mistake | undefined {
  const found = mistakesIn(given).find(({ path }) => !existsSync(path));
  return found && (valueMistake(given) ?? found.mistake);
}

/**
 * Refuses to create a directory under a name that its user cannot have meant. An empty store there
 * would look like the loss of all data.
 *
 * @throws EngineError `INVALID_REQUEST`
 */
export function refuseGarbledPath(directory: string): void {
  refuse(directory, `cannot create the directory ${JSON.stringify(resolve(directory))}: its path`);
}

/**
 * Refuses a mistyped directory, or warns of it if it exists. Also warns of a directory that a build
 * would delete. `name` is its name in messages.
 *
 * @throws EngineError `INVALID_REQUEST`
 */
export function checkTypedPath(directory: string, name: string): void {
  refuse(directory, name);
  const replaced = replacedFolderOf(directory);
  if (replaced !== undefined) {
    warnOfMistake(
      `YOUR DATA CAN BE DELETED by the next build or deploy: ${name} ${JSON.stringify(resolve(directory))} ` +
        `is inside ${JSON.stringify(replaced)}. Stop the application, move the directory out of ` +
        "that folder, and give its absolute path",
    );
  }
  const [found] = mistakesIn(directory);
  if (found === undefined) return;
  const what = `the local directory ${JSON.stringify(resolve(directory))}`;
  warnOfMistake(
    `${name} ${found.mistake.problem}. Using ${what} anyway, because it may contain data. ` +
      "To move it, stop the engine, rename the directory and correct the setting",
  );
}

function refuse(directory: string, name: string): void {
  const mistake = pathMistake(directory);
  if (mistake === undefined) return;
  const message = `${name} ${mistake.problem}; ${mistake.fix}. If you do mean this name, create the directory first`;
  throw new EngineError("INVALID_REQUEST", message);
}

const warned = new Set<string>();
const warningsMax = 100;

/** Warns once, although several layers check the same setting. */
export function warnOfMistake(message: string): void {
  if (warned.has(message) || warned.size === warningsMax) return;
  warned.add(message);
  process.emitWarning(message, { code: "D_ENGINE_DATA_DIR" });
}
