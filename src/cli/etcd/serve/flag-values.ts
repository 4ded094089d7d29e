/** The value of each type of flag. Durations are in milliseconds. */
export interface FlagValues {
  readonly text: string;
  readonly bool: boolean;
  readonly uint: number;
  readonly int: number;
  readonly duration: number;
  readonly list: readonly string[];
  /** A flag that needs no value, and takes any. */
  readonly obsolete: string;
}

export type FlagType = keyof FlagValues;

export type FlagValue = FlagValues[FlagType];

/** How to write a value of each type, for error messages. */
export const VALUE_FORMS: Readonly<Record<FlagType, string>> = {
  text: "a string",
  bool: "true or false",
  uint: "an integer of 0 or more",
  int: "an integer",
  duration: "a duration with a unit, such as 500ms, 5s or 1h30m",
  list: "a comma-separated list",
  obsolete: "any value",
};

/** Parses a value in the syntax of Go's flags. Returns `undefined` if it is malformed. */
export function parseValue(type: FlagType, text: string): FlagValue | undefined {
  switch (type) {
    case "text":
    case "obsolete":
      return text;
    case "bool":
      if (/^(?:1|t|T|true|TRUE|True)$/.test(text)) return true;
      return /^(?:0|f|F|false|FALSE|False)$/.test(text) ? false : undefined;
    case "uint":
      return parseUnsigned(text);
    case "int":
      return signed(text, parseUnsigned);
    case "duration":
      return parseDuration(text);
    case "list":
      return [...new Set(text.split(",").map((item) => item.trim()))].filter((item) => item !== "");
  }
}

function signed(text: string, parse: (rest: string) => number | undefined): number | undefined {
  const size = parse(text.replace(/^[+-]/, ""));
  return size && text.startsWith("-") ? -size : size;
}

/** Go reads `0x`, `0o`, `0b` and a leading zero as a base, and allows `_` between digits. */
function parseUnsigned(text: string): number | undefined {
  const digits = text.replace(/(?<=[\da-fox])_(?=[\da-f])/gi, "").replace(/^0(?=\d)/, "0o");
  const isInteger = /^(?:\d+|0x[\da-f]+|0o[0-7]+|0b[01]+)$/i.test(digits);
  return isInteger && Number(digits) <= 2 ** 64 ? Number(digits) : undefined;
}

const UNIT_MS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  μs: 1e-3,
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
};

/** Parses a duration such as `1h30m` to milliseconds. */
export function parseDuration(text: string): number | undefined {
  return signed(text, (rest) => {
    if (rest === "0") return 0;
    const parts = [...rest.matchAll(/(\d+(?:\.\d*)?|\.\d+)([nuµμm]?s|m|h)/gy)];
    if (rest === "" || parts.map(([part]) => part).join("") !== rest) return undefined;
    return parts.reduce((sum, [, size, unit]) => sum + Number(size) * UNIT_MS[unit!]!, 0);
  });
}
