// The library's own entry point cannot escape an argument twice for every batch file.

declare module "cross-spawn/lib/util/escape.js" {
  export function argument(text: string, twice: boolean): string;
}

declare module "cross-spawn/lib/util/resolveCommand.js" {
  /** Searches the current directory and PATH, with each extension in PATHEXT. */
  function resolveCommand(request: {
    command: string;
    options: { env: NodeJS.ProcessEnv };
  }): string | undefined;
  export = resolveCommand;
}
