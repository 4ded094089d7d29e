/** A command-line program: its help text, argument parser and main function. */
export interface Program<Settings> {
  readonly help: string;
  /** Returns `undefined` to show the help. Throws on invalid arguments. */
  parse(): Settings | undefined;
  /** Resolves with the exit code. */
  main(settings: Settings): Promise<number>;
}

/**
 * Runs the program and exits: with 2 and a one-line message for bad arguments, or with 130 on
 * interrupt, which also kills its children. Unexpected errors keep their stack trace.
 */
export async function runProgram<Settings>(program: Program<Settings>): Promise<void> {
  const settings = parseOrExit(program);
  if (settings === undefined) {
    console.log(program.help);
    return;
  }
  for (const signal of ["SIGINT", "SIGTERM"]) {
    process.once(signal, () => {
      console.error(`${signal}: stopping everything`);
      process.exit(130);
    });
  }
  // Exit explicitly, because Node.js 20 may wait forever for requests on cut connections.
  process.exit(await program.main(settings));
}

function parseOrExit<Settings>({ parse }: Program<Settings>): Settings | undefined {
  try {
    return parse();
  } catch (error) {
    console.error(`${error instanceof Error ? error.message : String(error)}; see --help`);
    process.exit(2);
  }
}
