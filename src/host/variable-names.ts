type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Repairs the names that Node.js garbles when it reads a `.env` file. If a variable also exists under
 * its exact name, that one wins, as the real environment wins over the file.
 */
export function withIntendedNames(environment: Environment): Environment {
  const repaired = Object.entries(environment).map(([name, value]) => {
    const intended = intendedName(name);
    return [intended, environment[intended] ?? value] as const;
  });
  return Object.fromEntries(repaired);
}

/**
 * `--env-file` leaves a byte order mark and some whitespace in a name. After those, it also takes
 * comment lines and `export` for a part of the name. `trim` removes the mark too.
 */
function intendedName(name: string): string {
  return name.trim().replace(/^(?:#[^\r\n]*[\r\n]\s*)*(?:export\s+)?/, "");
}

const warnedNames = new Set<string>();

/**
 * Warns once of each garbled variable that is probably meant for backups. The program or the S3 client
 * looks for it under its exact name, and finds nothing.
 */
export function warnOfGarbledNames(environment: Environment): void {
  for (const name of Object.keys(environment)) {
    const intended = intendedName(name);
    const isLost = intended !== name && environment[intended] === undefined;
    if (!isLost || !/^(AWS_\w+|\w*BACKUP\w*)$/.test(intended) || warnedNames.has(name)) continue;
    // `loadConfig` reads these.
    if (intended.startsWith("D_ENGINE__")) continue;
    warnedNames.add(name);
    process.emitWarning(
      `the variable ${intended} is not set, because its name has a byte order mark or whitespace ` +
        "around it; save the .env file as UTF-8 without a mark, and remove the whitespace",
      { code: "D_ENGINE_ENVIRONMENT" },
    );
  }
}
