/** A program for the command line: what it prints with `--help`, how it reads its arguments, what it does. */
export interface Program<Settings> {
  readonly help: string;
  /** `undefined`: to show the help. Throws what is wrong with the arguments. */
  parse(): Settings | undefined;
  /** Resolves with the exit code. */
  main(settings: Settings): Promise<number>;
}

/**
 * Runs it and ends the process: with 2 and one line for bad arguments, with 130 when it is
 * interrupted, which stops the processes that it has started. A bug keeps its stack.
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
  // Not by itself: Node.js 20 may wait for ever for the requests of connections that were cut.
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
