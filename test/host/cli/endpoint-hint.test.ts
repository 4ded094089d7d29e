import { freePort } from "@d-engine/harness";
import type { Command } from "commander";
import { expect, it } from "vitest";
import { reportError } from "../../src/cli/report-error.js";
import { buildProgram } from "../../src/cli/run-cli.js";
import { capture } from "../captured-io.js";

/** Runs a command whose default endpoint is a closed port, because a real node may be on 9081. */
async function stderrOf(line: string): Promise<string> {
  const dead = `127.0.0.1:${await freePort()}`;
  const { io, result } = capture();
  const program = buildProgram(io, async (effect, { json }, work) => {
    await work().catch((error: unknown) => reportError(error, io, { json, effect }));
  });
  const moveDefault = (command: Command): void => {
    command.setOptionValueWithSource("endpoints", [dead], "default");
    command.commands.forEach(moveDefault);
  };
  moveDefault(program);
  await program.parseAsync([...line.replace("DEAD", dead).split(" "), "-t", "100"], {
    from: "user",
  });
  return result().err;
}

it.each([
  "queue list",
  "put k v",
  "member list",
  "member remove 2",
  "user list",
  "verify",
  "status",
])("`%s` suggests --data-dir only if no endpoints were given", async (line) => {
  expect(await stderrOf(line)).toContain("use --data-dir");
  expect(await stderrOf(`${line} -e DEAD`)).not.toContain("--data-dir");
});
