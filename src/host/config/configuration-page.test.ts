import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "smol-toml";
import { describe, expect, it } from "vitest";
import { configurationPage } from "./configuration-page.ts";
import { defaultsJson, defaultsToml } from "./describe-settings.ts";
import { resolveConfig } from "./resolve-config.ts";
import { CONFIG_DEFAULTS, SETTINGS } from "./schema.ts";
import { readToml } from "./toml-file.ts";

describe("docs/configuration.md", () => {
  it("matches the schema (regenerate with npm run reference)", () => {
    const page = join(import.meta.dirname, "../../../docs/configuration.md");
    expect(readFileSync(page, "utf8")).toBe(configurationPage());
  });

  it("contains a valid example file", () => {
    const [, toml = ""] = /```toml\n(.*?)```/s.exec(configurationPage()) ?? [];
    expect(resolveConfig([readToml(toml, "page")]).size).toBe(2);
  });
});

describe("the printed defaults", () => {
  it("form a valid configuration file that changes nothing, even with every line uncommented", () => {
    expect(parse(defaultsToml())).toBeDefined();
    expect(resolveConfig([readToml(defaultsToml(), "defaults")]).size).toBe(0);
    const uncommented = defaultsToml().replace(/^# (\w+ = .+)$/gm, "$1");
    const values = resolveConfig([readToml(uncommented, "defaults")]);
    expect(values.size).toBe(SETTINGS.filter(({ usual }) => usual !== undefined).length);
    for (const [name, { value }] of values) expect(value).toEqual(CONFIG_DEFAULTS[name]);
  });

  it("are also available as JSON", () => {
    expect(defaultsJson()).toHaveLength(SETTINGS.length);
    expect(JSON.parse(JSON.stringify(defaultsJson()))).toContainEqual({
      name: "electionTimeoutMs",
      key: "raft.election.election_timeout_ms",
      flag: "--election-timeout-ms",
      variable: "D_ENGINE__RAFT__ELECTION__ELECTION_TIMEOUT_MS",
      default: 1000,
      mustBe: "a number from 10 to 600000",
      description: expect.stringContaining("without hearing from the leader"),
      upstream: ["raft.election.election_timeout_min"],
      secret: false,
    });
  });
});
