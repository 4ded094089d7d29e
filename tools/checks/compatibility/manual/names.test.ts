// @group interop
import { beforeEach, describe, expect, it } from "vitest";
import { LAST_RELEASE, MISSING_COMMIT } from "../../../faults/chaos/versions/old-build.ts";
import { BREAKS } from "./breaks.ts";
import { listApi, listCommands, listErrors, listMetrics, listSettings } from "./listed-names.ts";
import { findMissingApi, listPresent } from "./present-names.ts";
import { covers, readReleasedManual } from "./released-manual.ts";

const files = readReleasedManual();
/** Generous, for a busy machine. The compiler normally takes a few seconds. */
const timeout = 300_000;

describe(`the reference of ${LAST_RELEASE.version}`, { timeout }, () => {
  beforeEach(({ skip }) => skip(files === undefined, MISSING_COMMIT));

  // A page whose layout has changed would otherwise pass with no names.
  it.each([
    [listApi, 2_000, "d-engine/jobs Queue.add", "d-engine/jobs AddOptions.deadline"],
    [listCommands, 1_000, "command queue show --data-dir", "command etcd serve --name"],
    [listSettings, 200, "setting backup.to --backup-to", "setting server.data_dir dataDir"],
    [listMetrics, 100, "metric d_engine_build_info{version}", "channel d-engine:slow-write"],
    [listErrors, 60, "error DISK_FULL", "error NOT_LEADER 4001 FAILED_PRECONDITION"],
  ])("can be read by %o", (list, countMin, ...samples) => {
    const names = list(files!);
    expect(names.length).toBeGreaterThan(countMin);
    expect(names).toEqual(expect.arrayContaining(samples));
  });

  it("lists only names that still exist, or that breaks.ts has as gone", async () => {
    const present = await listPresent();
    const others = [listCommands, listSettings, listMetrics, listErrors].flatMap((list) =>
      list(files!),
    );
    const missing = [
      ...findMissingApi([...new Set(listApi(files!))]),
      ...others.filter((name) => !present.has(name)),
    ];
    const gone = BREAKS.flatMap(({ gone = [] }) => gone);
    expect({
      missing: missing.filter((name) => !gone.some((entry) => covers(entry, name))),
      notGone: gone.filter((entry) => !missing.includes(entry)),
    }).toEqual({ missing: [], notGone: [] });
  });
});

it("findMissingApi finds an entry point, export or member that is missing", { timeout }, () => {
  const present = ["queue", "Queue", "Queue.add", "OutputEvent.from", "JobHandler"];
  const missing = ["stack", "Stack.add", "Queue.push", "queue.add", "JobHandler.add"];
  const [kept, lost] = [present, missing].map((names) =>
    names.map((name) => `d-engine/jobs ${name}`),
  );
  lost!.push("d-engine/tasks queue", "d-engine SharedEngine.open");
  expect(findMissingApi([...kept!, "d-engine SharedEngine.start", ...lost!])).toEqual(lost);
});
