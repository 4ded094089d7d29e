/** Runs before each file of the group `unit`, and fails a file that needs the group `processes`. */
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { afterAll } from "vitest";

const NEEDS = {
  child_process: "starts a process",
  "net.client.socket": "opens a socket",
  "tracing:net.server.listen:asyncStart": "listens on a socket",
};

const seen = new Set<string>();
const note = (_: unknown, channel: string | symbol) =>
  void seen.add(NEEDS[channel as keyof typeof NEEDS]);
for (const channel of Object.keys(NEEDS)) subscribe(channel, note);

afterAll(() => {
  for (const channel of Object.keys(NEEDS)) unsubscribe(channel, note);
  if (seen.size === 0) return;
  throw new Error(`this file ${[...seen].join(" and ")}; begin it with "// @group processes"`);
});
