import { describe, expect, it } from "vitest";
import { EngineError } from "../../src/base/errors.ts";
import { register, runAsLeader, schedule } from "../../src/coordination/index.ts";
import { type BedClient, follow, StoreBed } from "./bed/index.ts";

const programs = {
  runAsLeader: (client, done) => runAsLeader(client, "x", async () => done()),
  register: (client, done) => register(client, "api", "one", {}).then(done),
  schedule: (client, done) => schedule(client, "job", "* * * * *", async () => done()),
};

/** Fails the client's first writes, as if their session had expired, and counts them. */
function expire(client: BedClient, outcome: "unknown" | "rejected", timesMax: number) {
  const failed = { times: 0 };
  const { fate } = client;
  client.fate = (kind) => {
    if (kind === "range" || kind.startsWith("lease") || failed.times === timesMax)
      return fate(kind);
    failed.times += 1;
    throw new EngineError("SESSION_EXPIRED", "the session has expired", { outcome });
  };
  return failed;
}

describe("a session that expires", () => {
  it.each(Object.keys(programs))("with a write in doubt does not end %s", async (name) => {
    const bed = new StoreBed();
    const client = bed.client();
    const failed = expire(client, "unknown", 3);
    let isDone = false;
    const done = () => {
      isDone = true;
    };
    follow(Promise.resolve(programs[name](client, done)));
    await bed.clock.advance(180_000);
    expect({ isDone, failures: failed.times }).toEqual({ isDone: true, failures: 3 });
  });

  it("for good ends a campaign", async () => {
    const bed = new StoreBed();
    const client = bed.client();
    expire(client, "rejected", Number.POSITIVE_INFINITY);
    const outcome = follow(runAsLeader(client, "x", async () => undefined));
    await bed.clock.advance(1_000);
    expect(outcome.error).toMatchObject({ code: "SESSION_EXPIRED" });
  });
});
