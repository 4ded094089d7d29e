import type { Mutation } from "./mutation.js";

const config = "packages/d-engine/src/config";

/** Bugs in configuration: precedence, validation and hiding secrets. */
export const configMutations: readonly Mutation[] = [
  {
    name: "config-file-outweighs-environment",
    breaks: "the environment overrides the config file",
    file: `${config}/load-config.ts`,
    find: "[fromFile, readEnvironment(sources.environment ?? {}), last]",
    replace: "[readEnvironment(sources.environment ?? {}), fromFile, last]",
    tests: [`${config}/load-config.test.ts`],
  },
  {
    name: "config-set-twice",
    breaks: "a source sets each setting at most once",
    file: `${config}/resolve-config.ts`,
    find: "if (before !== undefined) {",
    replace: "if (before === given) {",
    tests: [`${config}/resolve-config.test.ts`],
  },
  {
    name: "config-error-shows-secret",
    breaks: "validation errors never show secrets",
    file: `${config}/resolve-config.ts`,
    find: 'if (setting.secret) return "(not shown)";',
    replace: "",
    tests: [`${config}/resolve-config.test.ts`],
  },
  {
    name: "config-print-shows-secret",
    breaks: "printed configuration never shows secrets",
    file: `${config}/print-config.ts`,
    find: 'value: setting.secret ? "(not shown)" : placed.value',
    replace: "value: placed.value",
    tests: [`${config}/toml-file.test.ts`],
  },
  {
    name: "config-parser-shows-line",
    breaks: "TOML syntax errors never show secrets",
    file: `${config}/toml-file.ts`,
    find: 'message.split("\\n", 1)[0]!',
    replace: "message",
    tests: [`${config}/toml-file.test.ts`],
  },
  {
    name: "config-depth-unbounded",
    breaks: "TOML nesting depth is limited",
    file: `${config}/toml-file.ts`,
    find: "if (!isTable(raw) || depth >= depthMax) return false;",
    replace: "if (!isTable(raw)) return false;",
    tests: [`${config}/toml-file.test.ts`],
  },
];
