/** Checks the generated pages as committed. `npm run verify` keeps them current. */
import { describe, expect, it } from "vitest";
import { listPaths, readText } from "../tidy/checkout.ts";

const apiPages = listPaths("docs/api").filter((path) => !path.endsWith("README.md"));
const api = apiPages.map(readText).join("\n");
const commands = readText("docs/commands.md");

const found = (text: string, pattern: RegExp): string[] =>
  [...text.matchAll(pattern)].map(([, group = ""]) => group);

const repeated = (items: readonly string[]): string[] =>
  items.filter((item, at) => items.indexOf(item) !== at);

describe("the API reference", () => {
  it.each([
    { page: "engines", first: ["SharedEngine", "Engine"] },
    { page: "client", first: ["EngineClient", "Watch"] },
    { page: "jobs", first: ["queue", "Queue", "Job"] },
    { page: "coordination", first: ["records", "Records"] },
  ])("starts $page with $first", ({ page, first }) => {
    const names = found(readText(`docs/api/${page}.md`), /^### (.*)/gm);
    expect(names.slice(0, first.length)).toEqual(first);
  });

  it.each([
    "EngineClient.compareAndSwap",
    "EngineClient.grantLease",
    "Engine.waitReady",
    "Job.progress",
  ])("prints the method %s once", (heading) => {
    const method = heading.slice(heading.indexOf("."));
    expect(found(api, /^#### (.*)/gm).filter((one) => one.endsWith(method))).toEqual([heading]);
  });

  it("prints no example twice", () => {
    expect(repeated(found(api, /^ *```ts\n(.*?)```/gms))).toEqual([]);
  });

  it("prints no long description of an option twice", () => {
    expect(repeated(found(api, /^- `\w+\??`: \S+\. (.{80,})/gm))).toEqual([]);
  });

  it("leaves out members that only d-engine calls", () => {
    expect(api).not.toMatch(/^#### (?:new Queue|Lease\.end|\w+\.(?:clockOf|query))$/m);
  });

  it("has an overview that links to every page", () => {
    const overview = readText("docs/api/README.md");
    const files = apiPages.map((path) => path.replace("docs/api/", ""));
    expect(files.filter((file) => !overview.includes(`](${file})`))).toEqual([]);
  });
});

describe("the command reference", () => {
  it("starts with the commands for one machine", () => {
    expect(found(commands, /^## (.*)/gm).slice(0, 3)).toEqual(["status", "console", "queue"]);
  });

  it("prints each option once (add a shared one to a group in command-page.mjs)", () => {
    const options = found(commands, /^(\| `-.*)/gm);
    expect(options.length).toBeGreaterThan(100);
    expect(repeated(options)).toEqual([]);
  });
});
