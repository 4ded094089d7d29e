import { describe, expect, it } from "vitest";
import { put } from "../testing/commands.ts";
import { ManualStorage } from "../testing/manual-storage.ts";
import { follow, outcomeOf } from "../testing/outcome.ts";
import { startLeader } from "../testing/start-kv-node.ts";
import { VirtualClock } from "../testing/virtual-clock.ts";
import type { Admission } from "./admission-control.ts";

const succeeded = (outcome: { readonly succeeded: boolean }): boolean => outcome.succeeded;

/** Has a prepared segment, but reports that no write fits it or the disk. */
class StorageWithoutRoom extends ManualStorage {
  override async open(...options: Parameters<ManualStorage["open"]>) {
    const opened = await super.open(...options);
    opened.log.hasRoomFor = () => false;
    return opened;
  }
}

/** Returns the outcome of one write per admission class when the given limit is reached. */
async function atLimit(
  bound: "disk" | "reserve" | "queue" | "bytes",
): Promise<Record<string, string>> {
  const options = {
    disk: {},
    reserve: {},
    queue: { pendingProposalsMax: 1 },
    bytes: { pendingProposalBytesMax: 10 },
  }[bound];
  const clock = new VirtualClock();
  const storage = new (bound === "reserve" ? StorageWithoutRoom : ManualStorage)(clock);
  const { node } = await startLeader({ options, clock, storage });
  storage.automatic = false;
  if (bound === "disk") storage.room(false);
  else if (bound !== "reserve") node.write(put("first", "1")).catch(() => undefined);
  const admissions: Admission[] = ["normal", "renewal", "upkeep"];
  const writes = admissions.map((admission) =>
    follow(node.driver.propose(put("k", admission), succeeded, { admission })),
  );
  const own = follow(node.driver.proposeSystem(put("own", "1"), "upkeep"));
  await clock.turn();
  storage.automatic = true;
  storage.sync();
  await clock.advance(10);
  const [normal, renewal, upkeep] = writes.map((write) => outcomeOf(write()));
  return { normal: `${normal}`, renewal: `${renewal}`, upkeep: `${upkeep}`, own: outcomeOf(own()) };
}

describe("AdmissionControl", () => {
  it.each(["disk", "reserve"] as const)(
    "admits lease renewals and maintenance writes while the %s is full",
    async (bound) => {
      expect(await atLimit(bound)).toEqual({
        normal: "DISK_FULL rejected",
        renewal: "resolved",
        upkeep: "resolved",
        own: "resolved",
      });
    },
  );

  it.each(["queue", "bytes"] as const)(
    "admits maintenance writes even when the queue is full (%s)",
    async (bound) => {
      expect(await atLimit(bound)).toEqual({
        normal: "RATE_LIMITED rejected",
        renewal: "RATE_LIMITED rejected",
        upkeep: "resolved",
        own: "resolved",
      });
    },
  );

  it("rejects writes that were queued when the disk filled up, with no effect", async () => {
    const { node, clock, storage } = await startLeader();
    const write = follow(node.write(put("k", "1")));
    storage.room(false);
    await clock.advance(10);
    expect(outcomeOf(write())).toBe("DISK_FULL rejected");
    storage.room(true);
    const later = follow(node.write(put("k", "2")));
    await clock.advance(10);
    expect(outcomeOf(later())).toBe("resolved");
  });
});
