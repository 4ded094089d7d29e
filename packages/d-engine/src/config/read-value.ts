import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { nearest } from "@d-engine/client/internal";
import { parseEndpoints, parseHostPort } from "@d-engine/rpc";
import {
  demandOf,
  ENGINE_RULES,
  isZone,
  problemOf,
  type SettingRule,
  ZONE_DEMAND,
} from "@d-engine/server";
import { readMembers } from "./read-members.js";
import type { ConfigRule } from "./schema.js";

/** A value that was read, or what is wrong with it. */
export type Reading =
  | { readonly value: unknown }
  | { readonly problem: string; readonly fix: string };

const textKinds: ReadonlySet<string> = new Set(["path", "text", "zone"]);

/**
 * Reads a value as it was given. `text` says that its source knows nothing but text, as the
 * environment and command lines do; a file and a program have numbers and truth values. `words` are
 * other names of values, as of d-engine for Rust.
 */
export function readValue(
  rule: ConfigRule,
  raw: unknown,
  text: boolean,
  words?: Readonly<Record<string, string>>,
): Reading {
  if (words !== undefined) return readWord(raw, words);
  const odd = text && textKinds.has(rule.kind) ? oddText(raw) : undefined;
  if (odd !== undefined && !(rule.kind === "path" && keepsData(raw as string, odd))) return odd;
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
      return { problem: `must be ${ZONE_DEMAND}`, fix: 'as in "eu-west-1a"' };
    default:
      return readSingle(rule, raw, text);
  }
}

/** What a rule demands, to go behind "must be". */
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

/** What env files and lists of variables leave in a text, where a shell would take it away. */
function oddText(raw: unknown): (Reading & { readonly problem: string }) | undefined {
  if (typeof raw !== "string") return undefined;
  if (/^(["']).*\1$/s.test(raw)) {
    const problem = "begins and ends with a quote, which env files keep as a part of the value";
    return { problem, fix: "write it without quotes" };
  }
  if (!/\s#(?:\s|$)/.test(raw)) return undefined;
  const problem = "has a comment behind it, which env files keep as a part of the value";
  return { problem, fix: "put the comment into a line of its own" };
}

/** A node that was started so before must find its data again. */
function keepsData(path: string, { problem }: { readonly problem: string }): boolean {
  if (!existsSync(join(path, "identity.json"))) return false;
  process.emitWarning(
    `the data directory ${resolve(path)} ${problem}. It is used, as it holds data: to move it, stop the ` +
      "node, rename the directory, and correct the setting",
    { code: "D_ENGINE_DATA_DIR" },
  );
  return true;
}

function readWord(raw: unknown, words: Readonly<Record<string, string>>): Reading {
  if (typeof raw === "string" && Object.hasOwn(words, raw)) return { value: words[raw] };
  const names = Object.keys(words);
  const near = typeof raw === "string" ? nearest(raw, names) : undefined;
  const fix = near === undefined ? "set one of these" : `did you mean ${near}?`;
  return { problem: `must be one of ${names.join(", ")}`, fix };
}

function readSingle(rule: SettingRule, raw: unknown, text: boolean): Reading {
  const value = text && typeof raw === "string" ? fromText(rule, raw) : fromTyped(rule, raw);
  if (problemOf(rule, value) === undefined) return { value };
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

/** Integers that a number cannot hold come as bigint: out of every bound, and told so. */
function fromTyped(rule: SettingRule, raw: unknown): unknown {
  if (typeof raw === "bigint") return Number(raw);
  if (rule.kind !== "choice" || typeof raw !== "string") return raw;
  return rule.choices.find((choice) => typeof choice === "string" && plain(choice) === plain(raw));
}

/** `read-only`, `read_only` and `readOnly` are the same word in three tongues. */
function plain(word: string): string {
  return word.toLowerCase().replace(/[-_]/g, "");
}

function fixOf(rule: SettingRule, raw: unknown, value: unknown): string {
  switch (rule.kind) {
    case "text":
      return "write it in quotes";
    case "choice": {
      if (typeof raw === "string" && rule.choices.some((choice) => String(choice) === raw)) {
        return "write it without quotes";
      }
      const near = typeof raw === "string" && nearest(raw, rule.choices.map(String));
      return near ? `did you mean ${near}?` : "set one of these";
    }
    default: {
      const { kind, min, max, step = 1 } = rule;
      if (typeof raw === "string" && typeof value !== "number" && numeral.test(raw)) {
        return "write it without quotes";
      }
      if (typeof value !== "number" || Number.isNaN(value)) return "set a number";
      if (value < min) return `set at least ${min}`;
      if (value > max) return `set at most ${max}`;
      return kind === "integer" ? `set ${Math.ceil(value / step) * step}` : "set a number";
    }
  }
}

function readPath(raw: unknown): Reading {
  if (typeof raw === "string" && raw !== "" && !raw.includes("\0")) return { value: raw };
  return { problem: "must be a path", fix: "name a directory" };
}

function readAddress(raw: unknown, portMin: 0 | 1): Reading {
  try {
    return { value: parseHostPort(raw as string, { portMin }).text };
  } catch {
    // The text of that error names the value again; what is wanted is said here.
    const ports = `a port from ${portMin} to 65535`;
    return { problem: `must be host:port with ${ports}`, fix: "as in 127.0.0.1:9081" };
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
  return { problem: "must be a list of node ids", fix: "as in [2, 3], or in one text: 2,3" };
}

function readAddresses(raw: unknown): Reading {
  const list = typeof raw === "string" ? raw.split(",") : raw;
  const fix = 'as in ["10.0.0.1:9081", "10.0.0.2:9081"], or these in one text with commas';
  if (!Array.isArray(list) || !list.every((one) => typeof one === "string")) {
    return { problem: "must be a list of host:port", fix };
  }
  try {
    return { value: parseEndpoints(list.map((one: string) => one.trim())) };
  } catch (error) {
    return { problem: `must be a list of host:port; ${(error as Error).message}`, fix };
  }
}
