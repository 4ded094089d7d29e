import { describe, expect, it } from "vitest";
import { blocksOf } from "./blocks.ts";
import { checkData } from "./data.ts";

const check = (info: string, code: string) => () =>
  checkData(blocksOf("a.md", `\`\`\`${info}\n${code}\n\`\`\`\n`)[0]!);

describe("checkData", () => {
  it("rejects settings that a node would reject", () => {
    expect(check("toml", "[cluster]\nnode_idd = 1")).toThrow("node_id");
    expect(check("toml", "[raft.election]\nelection_timeout_ms = 1")).toThrow("a.md:2");
  });

  it("checks only the syntax of TOML that is meant for other tools", () => {
    expect(check("toml example", "[tool]\nname = 1")).not.toThrow();
    expect(check("toml example", "[tool\nname = 1")).toThrow();
  });

  it("rejects invalid JSON and YAML", () => {
    expect(check("json", "{ a: 1 }")).toThrow();
    expect(check("yaml", "a: [1\n---\nb: 1")).toThrow();
    expect(check("yaml", "a: [1]\n---\nb: 1")).not.toThrow();
  });
});
