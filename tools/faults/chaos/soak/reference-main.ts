/**
 * A disk baseline: writes small synced batches at a fixed rate to the nodes' disk, so any change in
 * its latency is caused by the machine. Exits when stdin closes.
 */
import { constants } from "node:fs";
import { open, rm } from "node:fs/promises";
import { LatencyWindow } from "./latency-window.js";
import { OpenLoop } from "./open-loop.js";
import type { ReferenceOptions } from "./reference-options.js";
import type { ReferenceLine } from "./soak-lines.js";

const perSecond = 20;
const writeBytes = 4096;
const fileBytes = 1024 * 1024;

const { file, everyMs, startNs } = JSON.parse(process.argv[2] ?? "") as ReferenceOptions;
const stop = new AbortController();
process.stdin.on("end", () => stop.abort()).resume();

const { O_CREAT, O_WRONLY, O_DSYNC = 0 } = constants;
const handle = await open(file, O_CREAT | O_WRONLY | O_DSYNC, 0o600);
await handle.write(Buffer.alloc(fileBytes), 0, fileBytes, 0);
const bytes = Buffer.alloc(writeBytes, "reference");
const writes = new LatencyWindow();
let at = 0;
const loop = new OpenLoop({
  perSecond,
  inFlightMax: 4,
  lateMsMax: 30_000,
  call: async (dueMs) => {
    at = (at + writeBytes) % fileBytes;
    await handle.write(bytes, 0, writeBytes, at);
    writes.add(performance.now() - dueMs);
  },
});
const telling = setInterval(() => {
  const atS = Number(process.hrtime.bigint() - BigInt(startNs)) / 1e9;
  const line: ReferenceLine = { kind: "reference", atS, writes: writes.take() };
  process.stdout.write(`${JSON.stringify(line)}\n`);
}, everyMs);
await loop.run(stop.signal);
clearInterval(telling);
await handle.close();
await rm(file);
