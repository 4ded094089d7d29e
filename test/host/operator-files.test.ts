// @group processes
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { EmbeddedEngine } from "../../src/index.ts";
import { queue } from "../../src/jobs/index.ts";
import { freePort } from "../../tools/harness/index.ts";
import { groupingLabelsIn, metricsIn } from "./promql.ts";

interface Panel {
  readonly id: number;
  readonly type: string;
  readonly title: string;
  readonly description?: string;
  readonly datasource?: unknown;
  readonly gridPos: {
    readonly h: number;
    readonly w: number;
    readonly x: number;
    readonly y: number;
  };
  readonly fieldConfig?: { readonly defaults: { readonly unit?: string } };
  readonly targets?: readonly {
    readonly refId: string;
    readonly datasource: unknown;
    readonly expr: string;
    readonly legendFormat: string;
  }[];
}

const deploy = join(import.meta.dirname, "..", "..", "deploy");
interface Dashboard {
  readonly title: string;
  readonly uid: string;
  readonly id: null;
  readonly schemaVersion: number;
  readonly panels: readonly Panel[];
  readonly templating: {
    readonly list: readonly { name: string; type: string; definition?: string }[];
  };
}

/** Each alert's name, full text, and expression collapsed to one line. */
const alerts = ["alerts.yml", "job-alerts.yml"]
  .flatMap((file) =>
    readFileSync(join(deploy, "prometheus", file), "utf8")
      .split(/^ +- alert: /m)
      .slice(1),
  )
  .map((text) => ({
    name: text.slice(0, text.indexOf("\n")),
    text,
    expr:
      /^ +expr: (?:>-\n)?([\s\S]*?)\n +(?:for|labels):/m.exec(text)?.[1]?.replace(/\s+/g, " ") ??
      "",
  }));

/** The metrics that a leader with one peer exposes: metric → label → values. */
const shown = new Map<string, Map<string, Set<string>>>();
const dataDir = mkdtempSync(join(tmpdir(), "operator-files-"));

beforeAll(async () => {
  await using engine = await EmbeddedEngine.start({
    dataDir,
    segmentBytes: 4 * 1024 * 1024,
    adminListen: "127.0.0.1:0",
  });
  await engine.waitReady();
  await queue(engine.client(), "mails").add(1);
  await engine.client().put("_coordination/bullmq/mails/meta", "{}");
  await engine.client().put("_coordination/schedule/report/record", "0 done");
  await engine.admin.addMember({
    id: 2,
    address: `127.0.0.1:${await freePort()}`,
    status: "readOnly",
  });
  // Disk metrics lag by one scrape, so scrape until they appear.
  for (let look = 0; !shown.has("d_engine_disk_free_bytes") && look < 100; look += 1) {
    const response = await fetch(`http://${engine.adminAddress}/metrics`);
    note(await response.text());
  }
});
afterAll(() => rmSync(dataDir, { recursive: true, force: true }));

function note(text: string): void {
  for (const [, name = "", list = ""] of text.matchAll(/^(\w+)(?:\{(.*)\})? \S+$/gm)) {
    const labels = shown.get(name) ?? new Map<string, Set<string>>();
    shown.set(name, labels);
    for (const [, label = "", value = ""] of list.matchAll(/(\w+)="([^"]*)"/g)) {
      labels.set(label, (labels.get(label) ?? new Set()).add(value));
    }
  }
}

/** Lists the metrics, labels and values that an expression uses but no node exposes. */
function missingIn(expression: string): readonly string[] {
  const uses = metricsIn(expression);
  const labels = new Set(["job", "instance"]);
  const missing = uses.flatMap(({ name, matchers }) => {
    const own = shown.get(name);
    if (own === undefined) return [name];
    for (const label of own.keys()) labels.add(label);
    return matchers.flatMap(({ label, values }) =>
      values.filter((value) => !own.get(label)?.has(value)).map((v) => `${name}{${label}="${v}"}`),
    );
  });
  const strange = groupingLabelsIn(expression).filter((label) => !labels.has(label));
  return uses.length === 0 ? ["any metric"] : [...missing, ...strange];
}

/** Returns the labels that remain in an expression's result, for use in a legend or message. */
function labelsLeft(expression: string): readonly string[] {
  const by = /\bby\s*\(([^)]*)\)/.exec(expression)?.[1];
  if (by !== undefined) return by.split(",").map((label) => label.trim());
  const own = metricsIn(expression).flatMap(({ name }) => [...(shown.get(name)?.keys() ?? [])]);
  return ["job", "instance", ...own];
}

describe("deploy/prometheus", () => {
  it.each(alerts)("$name uses only metrics and labels that a node exposes", (alert) => {
    expect(missingIn(alert.expr)).toEqual([]);
    const named = [...alert.text.matchAll(/\$labels\.(\w+)/g)].map(([, label]) => label);
    expect(named.length).toBeGreaterThan(0);
    expect(labelsLeft(alert.expr)).toEqual(expect.arrayContaining(named));
    expect(alert.text).toMatch(/severity: (?:critical|warning)\n/);
    expect(alert.text).toMatch(/summary: .+\n +description: /);
  });
});

describe.each([
  { uid: "d-engine", title: "d-engine", variable: "node" },
  { uid: "d-engine-jobs", title: "d-engine jobs", variable: "queue" },
])("the dashboard $uid", ({ variable, ...names }) => {
  const dashboard: Dashboard = JSON.parse(
    readFileSync(join(deploy, "grafana", `${names.uid}.json`), "utf8"),
  );
  const panels = dashboard.panels.filter(({ type }) => type !== "row");

  it("is a valid Grafana 10 dashboard with its variables", () => {
    expect(dashboard).toMatchObject({ ...names, id: null });
    expect(dashboard.schemaVersion).toBeGreaterThanOrEqual(36);
    expect(dashboard.templating.list.map(({ name, type }) => `${name} ${type}`)).toEqual([
      "datasource datasource",
      "cluster query",
      `${variable} query`,
    ]);
    for (const { definition } of dashboard.templating.list) {
      if (definition !== undefined) expect(missingIn(definition)).toEqual([]);
    }
    expect(new Set(dashboard.panels.map(({ id }) => id)).size).toBe(dashboard.panels.length);
  });

  it("has no overlapping panels", () => {
    const taken = new Set<string>();
    for (const { title, gridPos } of dashboard.panels) {
      expect([title, gridPos.x + gridPos.w <= 24]).toEqual([title, true]);
      for (let x = gridPos.x; x < gridPos.x + gridPos.w; x += 1) {
        for (let y = gridPos.y; y < gridPos.y + gridPos.h; y += 1) {
          expect([title, taken.has(`${x} ${y}`)]).toEqual([title, false]);
          taken.add(`${x} ${y}`);
        }
      }
    }
  });

  it.each(panels)(
    "uses only exposed metrics in the panel $title, which has a unit and a description",
    (panel) => {
      const datasource = { type: "prometheus", uid: "${datasource}" };
      expect(panel).toMatchObject({
        datasource,
        description: expect.stringMatching(/^[A-Z].*\.$/),
      });
      expect(panel.fieldConfig?.defaults.unit).toBeTruthy();
      expect(panel.targets?.length).toBeGreaterThan(0);
      for (const target of panel.targets ?? []) {
        expect(target.datasource).toEqual(datasource);
        expect(missingIn(target.expr)).toEqual([]);
        const named = [...target.legendFormat.matchAll(/\{\{(\w+)\}\}/g)].map(([, label]) => label);
        expect(labelsLeft(target.expr)).toEqual(expect.arrayContaining(named));
      }
    },
  );
});
