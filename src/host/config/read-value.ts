import { isEngineError } from "../../base/errors.ts";
import { nearest } from "../../base/nearest.ts";
import { demandOf, problemOf, type SettingRule } from "../../base/settings/setting-rule.ts";
import { secretsText } from "../../member/backup/format/backup-key.ts";
import { isZone, ZONE_DEMAND } from "../../member/server/settings/place-settings.ts";
import { ENGINE_RULES } from "../../member/server/settings/setting-rules.ts";
import { valueMistake } from "../../platform/user-files/typed-path.ts";
import { parseEndpoints, parseHostPort } from "../../wire/rpc/endpoints.ts";
import { directoryPath } from "../start-config.ts";
import { DURATION_EXAMPLES, durationMsOf } from "./duration.ts";
import { readMembers } from "./read-members.ts";
import type { ConfigRule } from "./schema.ts";

/** A parsed value, or the reason why it is invalid. */
export type Reading =
  { readonly value: unknown } | { readonly problem: string; readonly fix: string };

const textKinds: ReadonlySet<string> = new Set(["text", "zone"]);

/**
 * Parses and validates a raw value. `text` is true for sources that have only strings (environment
 * and flags). `words` maps alternative value names, such as the Rust implementation's, to ours.
 */
export function readValue(
  rule: ConfigRule,
  raw: unknown,
  text: boolean,
  words?: Readonly<Record<string, string>>,
): Reading {
  if (words !== undefined) return readWord(raw, words);
  const odd = text && textKinds.has(rule.kind) ? valueMistake(String(raw)) : undefined;
  if (odd !== undefined) return odd;
  switch (rule.kind) {
    case "path":
      return readPath(raw);
    case "address":
      return readAddress(raw, rule.portMin);
    case "addresses":
      return readAddresses(raw);
    case "members":
      return readMembers(raw);
    case "ids":
      return readIds(raw);
    case "nodeId":
      return readNodeId(raw, text);
    case "zone":
      if (isZone(raw)) return { value: raw };
      return { problem: `must be ${ZONE_DEMAND}`, fix: 'for example "eu-west-1a"' };
    default:
      return readSingle(rule, raw, text);
  }
}

/** Parses a flag or variable that is in milliseconds unless it has a unit. */
export function readDuration(rule: ConfigRule, raw: string): Reading {
  const plain = String(durationMsOf(raw.trim()) ?? raw).trim();
  const reading = readValue(rule, plain, true);
  if ("value" in reading || numeral.test(plain)) return reading;
  return {
    ...reading,
    fix: `use a number of milliseconds, or a duration such as ${DURATION_EXAMPLES}`,
  };
}

/** Describes the values that a rule allows, as a phrase to follow "must be". */
export function configDemandOf(rule: ConfigRule): string {
  switch (rule.kind) {
    case "path":
      return "a path";
    case "address":
      return rule.portMin === 0 ? "host:port; port 0 lets the system choose" : "host:port";
    case "addresses":
      return "a list of host:port";
    case "members":
      return "a list of id and host:port";
    case "ids":
      return "a list of node ids";
    case "nodeId":
      return `${demandOf(ENGINE_RULES.nodeId)}, or auto`;
    case "zone":
      return ZONE_DEMAND;
    default:
      return demandOf(rule);
  }
}

function readWord(raw: unknown, words: Readonly<Record<string, string>>): Reading {
  if (typeof raw === "string" && Object.hasOwn(words, raw)) return { value: words[raw] };
  const names = Object.keys(words);
  const near = typeof raw === "string" ? nearest(raw, names) : undefined;
  const fix = near === undefined ? "use one of these values" : `did you mean ${near}?`;
  return { problem: `must be one of ${names.join(", ")}`, fix };
}

function readSingle(rule: SettingRule, raw: unknown, text: boolean): Reading {
  const value = text && typeof raw === "string" ? fromText(rule, raw) : fromTyped(rule, raw);
  if (problemOf(rule, value) === undefined)
    return { value: Array.isArray(value) ? secretsText(value) : value };
  return { problem: `must be ${demandOf(rule)}`, fix: fixOf(rule, raw, value) };
}

const numeral = /^[+-]?\d(?:_?\d)*(?:\.\d+)?(?:[eE][+-]?\d+)?$/;

function fromText(rule: SettingRule, raw: string): unknown {
  const trimmed = raw.trim();
  switch (rule.kind) {
    case "text":
      return raw;
    case "choice":
      if (rule.choices.includes(true)) return ({ true: true, false: false } as const)[trimmed];
      return fromTyped(rule, trimmed);
    default:
      return numeral.test(trimmed) ? Number(trimmed.replaceAll("_", "")) : undefined;
  }
}

/** TOML parses huge integers as bigint. Convert them so that they are reported as out of range. */
function fromTyped(rule: SettingRule, raw: unknown): unknown {
  if (typeof raw === "bigint") return Number(raw);
  if (rule.kind !== "choice" || typeof raw !== "string") return raw;
  return rule.choices.find((choice) => typeof choice === "string" && plain(choice) === plain(raw));
}

/** Normalizes a word so that `read-only`, `read_only` and `readOnly` compare equal. */
function plain(word: string): string {
  return word.toLowerCase().replace(/[-_]/g, "");
}

function fixOf(rule: SettingRule, raw: unknown, value: unknown): string {
  switch (rule.kind) {
    case "text":
      return "put it in quotes";
    case "choice": {
      if (typeof raw === "string" && rule.choices.some((choice) => String(choice) === raw)) {
        return "remove the quotes";
      }
      const near = typeof raw === "string" && nearest(raw, rule.choices.map(String));
      return near ? `did you mean ${near}?` : "use one of these values";
    }
    default: {
      const { kind, min, max, step = 1 } = rule;
      if (typeof raw === "string" && typeof value !== "number" && numeral.test(raw)) {
        return "remove the quotes";
      }
      if (typeof value !== "number" || Number.isNaN(value)) return "use a number";
      if (value < min) return `use at least ${min}`;
      if (value > max) return `use at most ${max}`;
      return kind === "integer" ? `use ${Math.ceil(value / step) * step}` : "use a number";
    }
  }
}

function readPath(raw: unknown): Reading {
  if (typeof raw !== "string" || raw === "" || raw.includes("\0")) {
    return { problem: "must be a path", fix: "specify a directory" };
  }
  try {
    return { value: directoryPath(raw) };
  } catch (error) {
    if (!isEngineError(error, "INVALID_REQUEST")) throw error;
    if (error.cause === undefined) {
      const [problem = "", fix = ""] = error.message.replace("dataDir ", "").split("; ");
      return { problem, fix };
    }
    const problem = "must be a path or a file: URL of this machine";
    return { problem, fix: "for example file:///var/lib/app" };
  }
}

function readAddress(raw: unknown, portMin: 0 | 1): Reading {
  try {
    return { value: parseHostPort(raw as string, { portMin }).text };
  } catch {
    // The parser's message would repeat the value, so state only the requirement.
    const ports = `a port from ${portMin} to 65535`;
    return { problem: `must be host:port with ${ports}`, fix: "for example 127.0.0.1:9081" };
  }
}

function readNodeId(raw: unknown, text: boolean): Reading {
  if (typeof raw === "string" && raw.trim() === "auto") return { value: "auto" };
  const reading = readSingle(ENGINE_RULES.nodeId, raw, text);
  if ("value" in reading) return reading;
  return { ...reading, problem: `must be ${configDemandOf({ kind: "nodeId" })}` };
}

function readIds(raw: unknown): Reading {
  const list = typeof raw === "string" ? raw.split(",") : Array.isArray(raw) ? raw : undefined;
  const ids = list?.map((id) => (/^\s*\d+\s*$/.test(String(id)) ? Number(id) : 0));
  if (ids?.every((id) => id >= 1 && id <= 2 ** 32 - 1)) return { value: ids };
  return { problem: "must be a list of node ids", fix: "for example [2, 3] or the string 2,3" };
}

function readAddresses(raw: unknown): Reading {
  const list = typeof raw === "string" ? raw.split(",") : raw;
  const fix = 'for example ["10.0.0.1:9081", "10.0.0.2:9081"] or a comma-separated string';
  if (!Array.isArray(list) || !list.every((one) => typeof one === "string")) {
    return { problem: "must be a list of host:port", fix };
  }
  try {
    return { value: parseEndpoints(list.map((one: string) => one.trim())) };
  } catch (error) {
    return { problem: `must be a list of host:port; ${(error as Error).message}`, fix };
  }
}
