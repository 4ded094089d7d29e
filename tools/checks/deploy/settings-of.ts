import { runCli } from "../../../packages/d-engine/src/cli/run-cli.js";
import { capture } from "../../../packages/d-engine/test/captured-io.js";

/** How a manifest starts a node. */
export interface NodeStart {
  /** Of the command line, with `start` as the first. */
  readonly args: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
}

/** What is in force for a node that is started like this, by key; throws what is wrong with it. */
export async function settingsOf({
  args: [command, ...flags],
  environment = {},
}: NodeStart): Promise<ReadonlyMap<string, unknown>> {
  if (command !== "start") throw new Error(`${command} starts no node`);
  const { io, result } = capture("", environment);
  const code = await runCli(["config", "print", "--json", ...flags], io);
  if (code !== 0) throw new Error(result().err);
  const printed = JSON.parse(result().out) as Readonly<Record<string, { readonly value: unknown }>>;
  return new Map(Object.entries(printed).map(([key, { value }]) => [key, value]));
}
