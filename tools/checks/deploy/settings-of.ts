import { runCli } from "../../../src/cli/run-cli.ts";
import { capture } from "../../../test/host/captured-io.ts";

/** How a manifest starts a node. */
export interface NodeStart {
  /** Command-line arguments, beginning with `start`. */
  readonly args: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
}

/** Returns the effective settings of such a node, by key. Throws if they are invalid. */
export async function settingsOf({
  args: [command, ...flags],
  environment = {},
}: NodeStart): Promise<ReadonlyMap<string, unknown>> {
  if (command !== "start") throw new Error(`expected the start command, got ${command}`);
  const { io, result } = capture("", environment);
  const code = await runCli(["config", "print", "--json", ...flags], io);
  if (code !== 0) throw new Error(result().err);
  const printed = JSON.parse(result().out) as Readonly<Record<string, { readonly value: unknown }>>;
  return new Map(Object.entries(printed).map(([key, { value }]) => [key, value]));
}
