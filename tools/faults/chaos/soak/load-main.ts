/**
 * The load generator. Measures the cluster's capacity, then offers a fraction of it at a fixed rate
 * until stdin closes, and prints its samples as JSON lines.
 */
import { Prng } from "../../../harness/index.ts";
import { Load } from "./load.ts";
import type { LoadOptions } from "./load-options.ts";
import { OpenLoop } from "./open-loop.ts";
import type { FoundLine, LoadLine } from "./soak-lines.ts";

/** Enough callers that the log always has a batch to write. */
const calibratingCallers = 256;
const inFlightMax = 2_000;
const lateMsMax = 30_000;

const options = JSON.parse(process.argv[2] ?? "") as LoadOptions;
const startNs = BigInt(options.startNs);
const nowS = (): number => Number(process.hrtime.bigint() - startNs) / 1e9;
const stop = new AbortController();
process.stdin.on("end", () => stop.abort()).resume();
const print = (line: LoadLine | FoundLine): void =>
  void process.stdout.write(`${JSON.stringify(line)}\n`);

await using load = await Load.open(options.endpoints, new Prng(options.seed));
const sustainedPerSecond = await calibrate();
const offeredPerSecond = Math.min(
  options.perSecondMax ?? Number.POSITIVE_INFINITY,
  options.share * sustainedPerSecond,
);
const loop = new OpenLoop({
  perSecond: offeredPerSecond,
  inFlightMax,
  lateMsMax,
  call: () => load.call(),
});
let omitted = 0;
load.take();
const telling = setInterval(report, options.everyMs);
await loop.run(stop.signal);
clearInterval(telling);
report();
await load.compare();
for (const problem of load.problems) print({ kind: "found", atS: nowS(), problem });

function report(): void {
  print({
    kind: "load",
    atS: nowS(),
    sustainedPerSecond,
    offeredPerSecond,
    ...load.take(),
    omitted: loop.omitted - omitted,
    inFlight: loop.inFlight,
  });
  omitted = loop.omitted;
}

/** Measures closed-loop throughput, in calls per second. */
async function calibrate(): Promise<number> {
  const { calibrateMs } = options;
  const warmMs = performance.now() + calibrateMs / 4;
  const endMs = warmMs + calibrateMs;
  let answered = 0;
  const callers = Array.from({ length: calibratingCallers }, async () => {
    while (performance.now() < endMs) {
      await load.call();
      if (performance.now() >= warmMs) answered += 1;
    }
  });
  await Promise.all(callers);
  return answered / (calibrateMs / 1000);
}
