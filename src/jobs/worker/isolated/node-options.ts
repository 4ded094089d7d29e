/* Decides which of the program's Node.js options a runner gets. Loaders and limits must carry over. */

/** Options that replace or wrap the main script, claim the debugger's port, or have done their work. */
const programOnly =
  /^(?:-(?:e|p|pe|i)|--(?:eval|print|interactive|input-type|debug-port|(?:inspect|watch|test|env-file)[\w-]*))(?:=|$)/;
/** A thread refuses options that apply to the whole process. These decide how modules load. */
const aboutModules =
  /^(?:-[rC]|--(?:require|import|loader|conditions|enable-source-maps|preserve-symlinks|no-warnings|disable-warning|(?:no-)?(?:experimental-)?(?:loader|strip-types|transform-types|require-module|detect-module|default-type|vm-modules|wasm-modules|import-meta-resolve|sqlite)))(?:=|$)/;

export function processArguments(execArgv: readonly string[]): string[] {
  return optionsIn(execArgv).filter(carriesOver).flat();
}

/** Returns `undefined` if the thread can inherit all options, which is the only way to keep them all. */
export function threadArguments(execArgv: readonly string[]): string[] | undefined {
  const options = optionsIn(execArgv);
  if (options.every(carriesOver)) return undefined;
  return options.filter((one) => carriesOver(one) && aboutModules.test(one[0]!)).flat();
}

export function processEnvironment(given: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  // These would make the child act as a worker of `node:cluster`, or report to `node --watch`.
  const { NODE_UNIQUE_ID, WATCH_REPORT_DEPENDENCIES, NODE_OPTIONS, ...env } = given;
  if (NODE_OPTIONS === undefined) return env;
  const words = NODE_OPTIONS.match(/(?:"(?:\\.|[^"\\])*"|\S)+/g) ?? [];
  return { ...env, NODE_OPTIONS: processArguments(words).join(" ") };
}

/** Groups each option with its value. Node.js accepts no separate value that starts with a dash. */
function optionsIn(words: readonly string[]): string[][] {
  const options: string[][] = [];
  for (const word of words) {
    if (word.startsWith("-") || options.length === 0) options.push([word]);
    else options.at(-1)!.push(word);
  }
  return options;
}

function carriesOver(option: readonly string[]): boolean {
  return !programOnly.test(option.join("="));
}
