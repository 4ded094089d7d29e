// @group processes
import type { Command } from "commander";
import { expect, it } from "vitest";
import { reportError } from "../../../src/cli/report-error.ts";
import { buildProgram } from "../../../src/cli/run-cli.ts";
import { freePort } from "../../../tools/harness/index.ts";
import { capture } from "../captured-io.ts";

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
