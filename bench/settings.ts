import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { ON_REQUEST, SCENARIOS, type ScenarioName } from "./scenarios/index.ts";
import type { Comparisons, Scale } from "./scenarios/scenario.ts";

export interface RunSettings {
  readonly scenarios: readonly ScenarioName[];
  readonly isQuick: boolean;
  readonly scale: Scale;
  readonly repetitions: number;
  readonly durationMs: number;
  readonly callers: readonly number[];
  readonly valueBytes: number;
  readonly compare: Comparisons;
  readonly profileDir: string | undefined;
  readonly dir: string;
  /** The path of the JSON result file. */
  readonly json: string | undefined;
}

const fullScale: Scale = {
  keys: 100_000,
  clusterKeys: 10_000,
  eventWatchers: 1_000,
  growthKeys: [1_000, 1_000_000],
  segmentBytes: 64 * 2 ** 20,
  gigabytes: 10,
  millionKeys: 10,
  peerShare: 0.1,
};

const quickScale: Scale = {
  keys: 100,
  clusterKeys: 100,
  eventWatchers: 10,
  growthKeys: [100, 1_000],
  segmentBytes: 4 * 2 ** 20,
  gigabytes: 0.01,
  millionKeys: 0.01,
  peerShare: 1,
};

/** The options that override a size. */
const SIZE_OPTIONS = {
  gigabytes: "gigabytes",
  "million-keys": "millionKeys",
  "peer-share": "peerShare",
  keys: "keys",
} as const satisfies Record<string, keyof Scale>;

type SizeOption = keyof typeof SIZE_OPTIONS;

const full = { scale: fullScale, repetitions: 5, seconds: 1, callers: [1, 10, 100, 1000] } as const;
const quick = { scale: quickScale, repetitions: 1, seconds: 0.05, callers: [1, 10] } as const;

const runOptions = {
  compare: { type: "string", multiple: true, default: [] as string[] },
  "etcd-load": { type: "string" },
  baseline: { type: "string" },
  gigabytes: { type: "string" },
  "million-keys": { type: "string" },
  "peer-share": { type: "string" },
  keys: { type: "string" },
  quick: { type: "boolean", default: false },
  repetitions: { type: "string" },
  seconds: { type: "string" },
  callers: { type: "string" },
  "value-bytes": { type: "string", default: "256" },
  profile: { type: "string" },
  dir: { type: "string", default: ".bench" },
  json: { type: "string" },
  help: { type: "boolean", default: false },
} as const;

/** Parses the command line. Throws a `RangeError` for an invalid argument. */
export function parseRun(args: readonly string[]): RunSettings {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: runOptions,
  });
  const defaults = values.quick ? quick : full;
  const compared = values.compare.flatMap((names) => names.split(","));
  const unknown = compared.find((name) => !["etcd", "valkey", "sqlite"].includes(name));
  if (unknown !== undefined) {
    throw new RangeError(`--compare must be etcd, valkey or sqlite, got "${unknown}"`);
  }
  const number = (name: "repetitions" | "seconds") =>
    values[name] === undefined ? defaults[name] : positive(name, values[name]);
  return {
    scenarios: scenarioNames(positionals),
    isQuick: values.quick,
    scale: scaleOf(defaults.scale, values),
    repetitions: number("repetitions"),
    durationMs: 1000 * number("seconds"),
    callers: values.callers?.split(",").map((text) => positive("callers", text)) ?? [
      ...defaults.callers,
    ],
    valueBytes: positive("value-bytes", values["value-bytes"]),
    compare: {
      etcd: compared.includes("etcd"),
      etcdLoad: values["etcd-load"],
      valkey: compared.includes("valkey"),
      sqlite: compared.includes("sqlite"),
      baseline: values.baseline === undefined ? undefined : builtCheckout(values.baseline),
    },
    profileDir: values.profile,
    dir: values.dir,
    json: values.json,
  };
}

function scaleOf(defaults: Scale, values: Partial<Record<SizeOption, string | undefined>>): Scale {
  const scale = { ...defaults };
  for (const option of Object.keys(SIZE_OPTIONS) as SizeOption[]) {
    const text = values[option];
    if (text !== undefined) scale[SIZE_OPTIONS[option]] = positive(option, text);
  }
  if (scale.peerShare <= 1) return scale;
  throw new RangeError(`--peer-share must be at most 1, got ${scale.peerShare}`);
}

export function builtCheckout(path: string): string {
  if (existsSync(join(path, "lib", "index.cjs"))) return resolve(path);
  throw new RangeError(`--baseline must be a built checkout, but ${path} has no lib/index.cjs`);
}

/** Validates the names. With none given, returns the default scenarios. */
function scenarioNames(names: readonly string[]): readonly ScenarioName[] {
  const all = Object.keys(SCENARIOS) as ScenarioName[];
  if (names.length === 0) return all.filter((name) => !ON_REQUEST.includes(name));
  return names.map((name) => {
    const known = all.find((scenario) => scenario === name);
    if (known === undefined) {
      throw new RangeError(`unknown scenario ${name}; choose from ${all.join(", ")}`);
    }
    return known;
  });
}

/** Parses the value of the option `name`. Throws a `RangeError` unless it is above 0. */
export function positive(name: string, text: string): number {
  const value = Number(text);
  if (Number.isFinite(value) && value > 0) return value;
  throw new RangeError(`--${name} must be a positive number, got "${text}"`);
}
