import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import type { Argument, Command, Option } from "commander";
import { describe, expect, it } from "vitest";
import { capture } from "../../test/host/captured-io.ts";
import { loadConfig } from "../host/config/load-config.ts";
import { readFlags } from "../host/config/named-values.ts";
import { resolveConfig } from "../host/config/resolve-config.ts";
import { settingNamed } from "../host/config/schema.ts";
import { readDate } from "./numbers.ts";
import { buildProgram } from "./run-cli.ts";

/** A flag or argument that takes a value. */
interface Input {
  /** The command and the flag with its placeholder, such as `lock --wait <time>`. */
  readonly name: string;
  readonly description: string;
  /** Returns the parsed value, or the message of the error. */
  read(text: string): unknown;
}

function inputsOf(command: Command): Input[] {
  const input = (name: string, given: Option | Argument, setting?: string): Input => ({
    name: `${command.name()} ${name}`,
    description: given.description,
    read(text) {
      try {
        if (given.parseArg !== undefined) return given.parseArg(text, undefined);
        if (setting === undefined) return text;
        return [...resolveConfig([readFlags({ [setting]: text })]).values()][0]?.value;
      } catch (error) {
        return (error as Error).message;
      }
    },
  });
  const hasSettings = command.options.some(({ long }) => long === "--config");
  const flags = command.options.filter(({ required, optional }) => required || optional);
  return [
    ...flags.map((flag) =>
      input(flag.flags, flag, hasSettings ? settingNamed(flag.attributeName())?.name : undefined),
    ),
    ...command.registeredArguments.map((argument) => input(`<${argument.name()}>`, argument)),
    ...command.commands.flatMap(inputsOf),
  ];
}

const inputs = inputsOf(buildProgram(capture().io, async () => undefined));

describe("every duration on the command line", () => {
  const durations = inputs.filter(
    ({ name, description }) =>
      /<(?:time|ms|duration|seconds)>|\w-after |-(?:ms|secs?|seconds|timeout|interval|ttl|wait|delay) /.test(
        name,
      ) || /^how (?:long|often)|millisecond|\bseconds\b|such as \d+m?s/.test(description),
  );

  it("is found among the flags and arguments", () => {
    expect(durations.map(({ name }) => name)).toEqual(
      expect.arrayContaining([
        "get -t, --timeout <time>",
        "start --seal-after-ms <ms>",
        "grant <time>",
      ]),
    );
  });

  it.each([
    ["500ms", 500],
    ["30s", 30_000],
    ["5m", 300_000],
    ["2h", 7_200_000],
    ["1d", 86_400_000],
  ])("reads %s as %d ms", (text, ms) => {
    for (const { name, read } of durations) {
      // A setting may refuse the value, but then for the same reason as the plain number.
      const plain = name.includes("-ms ") ? read(String(ms)) : ms;
      const expected = typeof plain === "string" ? plain.replace(`"${ms}"`, `"${text}"`) : ms;
      expect.soft(read(text), name).toBe(expected);
    }
  });

  it("reads a plain number as milliseconds in timeouts and settings, and refuses it elsewhere", () => {
    for (const { name, read } of durations) {
      if (/-ms |--timeout /.test(name)) expect.soft(read("1000"), name).toBe(read("1000ms"));
      else expect.soft(read("300"), name).toMatch("must be a duration with a unit");
    }
  });

  it.each(["30x", "s", "-1s", "1.5s", "99999999999999999d"])(
    "lists the units when it refuses %s",
    (text) => {
      for (const { name, read } of durations) {
        expect.soft(read(text), name).toMatch("500ms, 30s, 5m, 2h or 1d");
      }
    },
  );

  it("can also come from a variable", () => {
    const environment = { D_ENGINE__RAFT__ELECTION__ELECTION_TIMEOUT_MS: "2s" };
    expect(loadConfig({ environment }).electionTimeoutMs).toBe(2_000);
  });
});

describe("every directory on the command line", () => {
  const directories = inputs.filter(({ name }) => /dir(?:ectory)?\b/.test(name));
  const path = resolve("my data");

  it("may be a file: URL, and keeps its meaning if it is a path", () => {
    expect(directories.length).toBeGreaterThan(40);
    for (const { name, read } of directories) {
      expect.soft(read(pathToFileURL(path).href), name).toBe(path);
      for (const same of ["./my%20data", "file:data"]) expect.soft(read(same), name).toBe(same);
    }
  });

  it("refuses a URL that is not a path", () => {
    for (const { name, read } of directories) {
      expect.soft(read("file:///a%2Fb"), name).toMatch("file: URL of this machine");
    }
  });

  it("can also come from a variable", () => {
    const environment = { [settingNamed("dataDir")!.variable]: pathToFileURL(path).href };
    expect(loadConfig({ environment }).dataDir).toBe(path);
  });
});

describe("readDate", () => {
  it("applies the offset", () => {
    expect(readDate("2030-01-31T19:00+01:00")).toEqual(new Date("2030-01-31T18:00:00Z"));
  });

  it.each(["2030-01-31", "2030-01-31T18:00", "2030-02-30T18:00Z", "2030-13-01T18:00Z", "30s"])(
    "refuses %s",
    (text) => expect(() => readDate(text)).toThrow("a date and time with an offset"),
  );
});
