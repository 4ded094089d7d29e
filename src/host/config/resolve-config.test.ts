import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { isWindows } from "../../../tools/checks/platforms/skips.ts";
import { ENGINE_DEFAULTS } from "../../member/server/settings/options.ts";
import { ConfigError, type ConfigProblem } from "./config-error.ts";
import { readEnvironment } from "./environment.ts";
import { readFlags, readOptions } from "./named-values.ts";
import { resolveConfig, type SourcedValues } from "./resolve-config.ts";
import { CONFIG_DEFAULTS, SETTINGS } from "./schema.ts";
import { readToml } from "./toml-file.ts";
import { UPSTREAM_REFUSED } from "./upstream-keys.ts";

function fromToml(text: string): SourcedValues {
  return resolveConfig([readToml(text, "n.toml")]);
}

function valuesOf(placed: SourcedValues): object {
  return Object.fromEntries([...placed].map(([name, { value }]) => [name, value]));
}

function problemsOf(work: () => unknown): readonly ConfigProblem[] {
  try {
    work();
  } catch (error) {
    if (error instanceof ConfigError) return error.problems;
    throw error;
  }
  return [];
}

describe("the parser for environment variable values", () => {
  const given = (DATA_DIR: string) =>
    resolveConfig([readEnvironment({ D_ENGINE__SERVER__DATA_DIR: DATA_DIR })]);

  it.each([
    { text: '"/var/lib/x"', says: "begins and ends with a quote" },
    { text: "'/var/lib/x'", says: "begins and ends with a quote" },
    { text: "/var/lib/x  # the volume", says: "has a trailing comment" },
  ])("rejects quotes and comments left by an env file: $text", ({ text, says }) => {
    expect(problemsOf(() => given(text))).toMatchObject([{ problem: expect.stringMatching(says) }]);
  });

  it("leaves other quote and # characters unchanged", () => {
    expect(valuesOf(given("/var/lib/o'neil#1"))).toEqual({ dataDir: "/var/lib/o'neil#1" });
  });

  it("still uses a malformed directory name if that directory already contains data", ({
    skip,
  }) => {
    skip(isWindows, "Windows allows no quotes in file names");
    const base = mkdtempSync(join(tmpdir(), "d-engine-config-"));
    onTestFinished(() => rmSync(base, { recursive: true }));
    const odd = `"${base}/data"`;
    const here = process.cwd();
    onTestFinished(() => process.chdir(here));
    process.chdir(base);
    mkdirSync(odd, { recursive: true });
    writeFileSync(join(odd, "identity.json"), "{}");
    const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
    onTestFinished(() => warn.mockRestore());
    expect(valuesOf(given(odd))).toEqual({ dataDir: odd });
    expect(String(warn.mock.calls[0]?.[0])).toMatch(/rename the directory and correct the setting/);
  });
});

describe("the schema", () => {
  it("lists every engine setting once, with a default and a validation rule", () => {
    const names = SETTINGS.map(({ name }) => name);
    expect([...names].sort()).toEqual(
      Object.keys(CONFIG_DEFAULTS)
        .filter((name) => name !== "address")
        .sort(),
    );
    expect(new Set(names).size).toBe(names.length);
    expect(new Set(SETTINGS.map(({ path }) => path)).size).toBe(names.length);
    const { address: _, ...engine } = ENGINE_DEFAULTS;
    expect(CONFIG_DEFAULTS).toMatchObject(engine);
    for (const { rule, description } of SETTINGS) {
      expect(rule).toBeDefined();
      expect(description).not.toBe("");
    }
  });

  it("derives keys, flags and variable names consistently", () => {
    expect(SETTINGS.find(({ name }) => name === "electionTimeoutMs")).toMatchObject({
      path: "raft.election.election_timeout_ms",
      flag: "--election-timeout-ms",
      variable: "D_ENGINE__RAFT__ELECTION__ELECTION_TIMEOUT_MS",
      upstream: ["raft.election.election_timeout_min"],
    });
  });
});

describe("merging configuration sources", () => {
  const key = "raft.election.election_timeout_ms";
  const file = readToml(`${key} = 2000`, "n.toml");
  const environment = readEnvironment({ D_ENGINE__RAFT__ELECTION__ELECTION_TIMEOUT_MS: "3000" });
  const flags = readFlags({ electionTimeoutMs: "4_000", json: true });
  const options = readOptions({ electionTimeoutMs: 5000, join: undefined });

  it.each([
    { name: "file", sources: [file], value: 2000, source: "n.toml:1" },
    { name: "environment", sources: [file, environment], value: 3000, source: "environment" },
    { name: "flags", sources: [file, environment, flags], value: 4000, source: "command line" },
    {
      name: "options",
      sources: [file, environment, flags, options],
      value: 5000,
      source: "option",
    },
  ])("gives the $name source precedence over earlier sources", ({ sources, value, source }) => {
    expect(resolveConfig(sources).get("electionTimeoutMs")).toMatchObject({ value, source });
  });

  it("validates values even if they are overridden", () => {
    const bad = readToml(`${key} = 1`, "n.toml");
    expect(problemsOf(() => resolveConfig([bad, options]))).toMatchObject([{ source: "n.toml:1" }]);
  });

  it.each([
    ["D_ENGINE__CLUSTER__NODE_ID", "nodeId"],
    ["RAFT__CLUSTER__NODE_ID", "nodeId"],
    ["RAFT__RAFT__ELECTION__ELECTION_TIMEOUT_MIN", "electionTimeoutMs"],
    ["RAFT__ELECTION__ELECTION_TIMEOUT_MIN", "electionTimeoutMs"],
  ])("recognizes the variable %s", (variable, name) => {
    expect(valuesOf(resolveConfig([readEnvironment({ [variable]: "1234" })]))).toEqual({
      [name]: 1234,
    });
  });

  it("ignores empty and unrelated variables", () => {
    const others = { RAFT__CLUSTER__NODE_ID: "", RAFT: "x", D_ENGINE_ENDPOINTS: "a:1" };
    expect(readEnvironment(others)).toEqual([]);
  });

  it("rejects a setting that is set under two names", () => {
    const text = "[cluster]\ndb_root_dir = 'a'\n[server]\ndata_dir = 'a'";
    expect(problemsOf(() => fromToml(text))).toMatchObject([
      { key: "server.data_dir", problem: "is already set by cluster.db_root_dir (n.toml:2)" },
    ]);
  });
});

describe("value parsing", () => {
  it.each([
    {
      text: "raft.read_consistency.default_policy = 'LeaseRead'",
      is: { defaultConsistency: "lease" },
    },
    { text: "raft.watch.max_watcher_count = 5", is: { watchesMax: 5 } },
    { text: "raft.learner_catchup_threshold = 5", is: { promotionLagMax: 5 } },
    { text: "cluster.join_as = 'read-only'", is: { joinAs: "readOnly" } },
    { text: "cluster.listen_address = 'A:0'", is: { listen: "a:0" } },
    { text: "cluster.join = 'a:1, b:2'", is: { join: ["a:1", "b:2"] } },
    {
      text: "cluster.join = ['a:1']\ncluster.listen_address = 'c:1'",
      is: { join: ["a:1"], listen: "c:1" },
    },
    {
      text: "cluster.initial_cluster = '1=a:1,2=b:2'",
      is: { initialCluster: { 1: "a:1", 2: "b:2" } },
    },
    {
      text: "[[cluster.initial_cluster]]\nid = 1\naddress = 'a:1'\nrole = 1\nstatus = 3",
      is: { initialCluster: { 1: "a:1" } },
    },
    { text: "raft.membership.auto_promote = false", is: { autoPromote: false } },
  ])("parses $text", ({ text, is }) => {
    const listen = text.includes("join =") ? "\ncluster.listen_address = 'c:1'" : "";
    const whole = text.includes("listen_address") ? text : text + listen;
    expect(valuesOf(fromToml(whole))).toMatchObject(is);
  });

  it.each([
    { text: "election.election_timeout_ms = 5", problem: "from 10 to 600000", fix: "at least 10" },
    { text: "election.election_timeout_ms = 999999", problem: "from 10", fix: "at most 600000" },
    { text: "election.election_timeout_ms = '500'", problem: "a number", fix: "remove the quotes" },
    { text: "election.election_timeout_ms = nan", problem: "a number", fix: "use a number" },
    { text: "log.segment_bytes = 67108865", problem: "a multiple of 512", fix: "use 67109376" },
    { text: "log.log_bytes_max = 99999999999999999999", problem: "integer", fix: "at most" },
    { text: "membership.auto_promote = 'true'", problem: "true, false", fix: "remove the quotes" },
    {
      text: "read_consistency.default_consistency = 'eventul'",
      problem: "one of",
      fix: "eventual?",
    },
    { text: "read_consistency.default_policy = 'LeasRead'", problem: "one of", fix: "LeaseRead?" },
    { text: "backpressure.max_pending_writes = 0", problem: "integer", fix: "is not supported" },
    { text: "election.election_timeout_ms = 2024-01-01", problem: "a number", fix: "use a number" },
  ])("reports the allowed range and a fix for $text", ({ text, problem, fix }) => {
    const found = problemsOf(() => fromToml(`\n[raft]\n${text}`));
    expect(found).toMatchObject([
      {
        source: "n.toml:3",
        problem: expect.stringContaining(problem),
        fix: expect.stringContaining(fix),
      },
    ]);
  });

  it.each([
    ["[]", "the list is empty"],
    ["[1]", "member 1 is not a table"],
    ["[{ id = 1 }]", "an endpoint must be a string"],
    ["[{ id = 0, address = 'a:1' }]", "an id must be an integer from 1"],
    ["[{ id = 1, address = 'a:1', color = 1 }]", 'unknown key "color"'],
    ["[{ id = 1, address = 'a:1' }, { id = 1, address = 'b:1' }]", "listed twice"],
    ["[{ id = 1, address = 'a:1' }, { id = 2, address = 'a:1' }]", "two members have the address"],
    ["[{ id = 1, address = 'a:1', role = 4, status = 1 }]", "is not a voter"],
    ["'1=a'", "is not ID=HOST:PORT"],
    ["5", "neither a list nor a string"],
  ])("rejects invalid initial members: %s", (value, why) => {
    const [problem] = problemsOf(() => fromToml(`cluster.initial_cluster = ${value}`));
    expect(problem?.problem).toContain(why);
  });
});

describe("key lookup", () => {
  it.each([
    ["raft.election.election_timout_ms", "did you mean raft.election.election_timeout_ms?"],
    ["raft.election_timeout_ms", "did you mean raft.election.election_timeout_ms?"],
    ["electionTimeoutMs", "did you mean raft.election.election_timeout_ms?"],
    ["raft.replication.appendEntriesMx", "did you mean raft.replication.append_entries_max?"],
    ["colour", 'remove or correct it; "d-engine config defaults" lists all settings'],
  ])("suggests a fix for the unknown key %s", (key, fix) => {
    expect(problemsOf(() => fromToml(`${key} = 1`))).toMatchObject([
      { key, problem: "is not a setting", fix },
    ]);
  });

  it("suggests keys in the naming style of the source (file, flag or variable)", () => {
    const variable = readEnvironment({ D_ENGINE__CLUSTER__NODE: "1" });
    expect(problemsOf(() => resolveConfig([variable]))).toMatchObject([
      { fix: "did you mean D_ENGINE__CLUSTER__NODE_ID?" },
    ]);
    expect(problemsOf(() => resolveConfig([readOptions({ electionTimeout: 1 })]))).toMatchObject([
      { key: "electionTimeout", fix: "did you mean electionTimeoutMs?" },
    ]);
  });

  it.each(Object.keys(UPSTREAM_REFUSED))(
    "explains that the Rust d-engine key %s is not supported",
    (key) => {
      const [problem] = problemsOf(() => fromToml(`${key} = 1`));
      expect(problem?.problem).toContain("d-engine for Rust");
      expect(problem?.fix).toBe(`remove it; ${UPSTREAM_REFUSED[key]}`);
    },
  );

  it("rejects a value assigned to a section", () => {
    expect(problemsOf(() => fromToml("raft = 1"))).toMatchObject([
      { fix: "set the keys inside it" },
    ]);
  });
});

describe("cross-setting validation", () => {
  it.each([
    {
      name: "heartbeat interval and election timeout",
      text: "raft.election.election_timeout_ms = 200",
      key: "raft.election.election_timeout_ms",
      source: "election_timeout_ms: n.toml:1, heartbeat_interval_ms: default",
      problem: "election_timeout_ms (200) must be at least three times heartbeat_interval_ms (100)",
    },
    {
      name: "lease duration and election timeout",
      text: "raft.read_consistency.lease_duration_ms = 900",
      key: "raft.read_consistency.lease_duration_ms",
      source: "lease_duration_ms: n.toml:1, election_timeout_ms: default, clock_drift_max: default",
      problem: "must be below election_timeout_ms x (1 - clock_drift_max) = 900",
    },
    {
      name: "value size and segment size",
      text: "store.value_bytes_max = 100_000_000\nlimits.request_bytes_max = 300_000_000",
      key: "store.value_bytes_max",
      source: "segment_bytes: default, key_bytes_max: default, value_bytes_max: n.toml:1",
      problem: "segment_bytes (67108864) must hold the largest command",
    },
    {
      name: "log size and log tail size",
      text: "raft.log.log_bytes_max = 1024",
      key: "raft.log.log_bytes_max",
      source: expect.stringContaining("log_bytes_max: n.toml:1"),
      problem: "log_bytes_max (1024) must be at least log_tail_bytes + snapshot_log_bytes",
    },
    {
      name: "initial_cluster and join",
      text: "cluster.join = 'a:1'\ncluster.initial_cluster = '1=a:1'",
      key: "cluster.join, cluster.initial_cluster",
      source: "join: n.toml:1, initial_cluster: n.toml:2",
      problem: "are mutually exclusive",
    },
  ])("reports the source of each conflicting setting: $name", ({ text, key, source, problem }) => {
    const found = problemsOf(() => fromToml(text));
    expect(found).toMatchObject([{ key, source, problem: expect.stringContaining(problem) }]);
  });

  it("skips conflict checks for values that are already invalid", () => {
    const text =
      "[raft]\nelection.election_timeout_ms = -1\nreplication.heartbeat_interval_ms = 900";
    expect(problemsOf(() => fromToml(text))).toHaveLength(1);
  });

  it("runs the checks that an engine performs at startup", () => {
    const found = problemsOf(() => fromToml("cluster.join = 'a:1'"));
    expect(found).toMatchObject([
      { problem: expect.stringContaining("must be reachable by the cluster") },
    ]);
  });
});

describe("problem reporting", () => {
  it("lists the first 100 problems together and counts the rest", () => {
    const text = Array.from({ length: 150 }, (_, at) => `k${at} = 1`).join("\n");
    const error = (() => {
      try {
        return fromToml(text);
      } catch (caught) {
        return caught as ConfigError;
      }
    })() as ConfigError;
    expect(error).toMatchObject({ code: "INVALID_REQUEST", outcome: "rejected" });
    expect(error.problems).toHaveLength(100);
    expect(error.message).toMatch(/^bad configuration, 150 problems:\n.*\n {2}and 50 more$/s);
  });

  it("keeps each problem on one line, even with control characters in a name", () => {
    const variable = "D_ENGINE__X\n\u001b[2J\u202e";
    const resolve = () => resolveConfig([readEnvironment({ [variable]: "1" })]);
    expect(resolve).toThrow(/^bad configuration: D_ENGINE__X\?\?\[2J\? \(environment\) [ -~]+$/);
  });

  it("never shows a secret", () => {
    const [problem] = problemsOf(() => fromToml("cluster.cluster_token = 123456"));
    expect(problem).toMatchObject({ value: "(not shown)", fix: "put it in quotes" });
  });
});
