import { describe, expect, it } from "vitest";
import { findBadCommands } from "./command-lines.ts";

const scripts = new Set(["start", "bench"]);

describe("findBadCommands", () => {
  it.each([
    ["an unknown command", "npx d-engine putt a b"],
    ["an unknown option", "d-engine put a b --endpoint 127.0.0.1:9081"],
    ["an invalid value", "d-engine get a --timeout soon"],
    ["a missing argument", "d-engine member add 7"],
    ["a bad command after a variable assignment", "D_ENGINE_USER=a npx d-engine nothing"],
    ["a bad command after another command", "cd x && npx d-engine nothing"],
    ["a bad option on a continuation line", "d-engine start \\\n  --data-dirs x"],
    ["an unknown npm script", "npm run benchmark"],
  ])("finds %s", async (_, script) => {
    expect(await findBadCommands(script, scripts)).toHaveLength(1);
  });

  it.each([
    'd-engine put greeting "hello you" --ttl 5m # a comment; d-engine nothing',
    "d-engine snapshot save $file 2> save.log &",
    "for id in 1 2 3; do\n  npx d-engine start --node-id $id > $id.log 2>&1 &\ndone",
    "cat > a.sh <<'EOF'\nd-engine nothing\nEOF\nnpm run bench -- --help",
    "d-engine lock nightly -- ./backup.sh --all",
    "d-engine --help",
  ])("accepts %s", async (script) => {
    expect(await findBadCommands(script, scripts)).toEqual([]);
  });
});
