import { beforeEach, describe, expect, it } from "vitest";
import { create, storage, toBinary } from "../../../wire/proto/index.ts";
import type { ServedCall } from "../../node/streams/served-call.ts";
import { SnapshotLearner } from "./snapshot-learner.ts";
import type { SnapshotSender } from "./snapshot-sender.ts";

let learner: SnapshotLearner;
let isPaused: boolean;
/** Flush callbacks of the chunks sent so far. The test calls them to simulate reading. */
let taken: (() => void)[];
beforeEach(() => {
  isPaused = false;
  taken = [];
  const call: Pick<ServedCall, "send" | "setPaused"> = {
    send: (_, done) => void taken.push(done ?? (() => undefined)),
    setPaused: (paused) => {
      isPaused = paused;
    },
  };
  learner = new SnapshotLearner(call as ServedCall, 30_000);
});

const sending = (acknowledged: SnapshotSender["acknowledged"]) =>
  ({ acknowledged }) as SnapshotSender;
const ack = toBinary(storage.SnapshotAckSchema, create(storage.SnapshotAckSchema, { seq: 3 }));

describe("SnapshotLearner", () => {
  it("reads acknowledgments from when sending starts until the learner is done", async () => {
    expect(isPaused).toBe(true);
    const over = learner.drive(sending(({ seq }) => (seq === 3 ? "over" : "goesOn")));
    expect(isPaused).toBe(false);
    learner.received(ack);
    await over;
    learner.stop();
  });

  it("fails on a malformed acknowledgment", async () => {
    const over = learner.drive(sending(() => "goesOn"));
    learner.received(Uint8Array.of(7));
    await expect(over).rejects.toThrow(/malformed snapshot ack/);
    learner.stop();
  });

  it("blocks a send until the chunk is flushed or either side closes", async () => {
    const first = learner.send(new Uint8Array(1));
    taken[0]?.();
    await first;
    const second = learner.send(new Uint8Array(1));
    learner.stop();
    await expect(second).rejects.toThrow("transfer has stopped");
    const third = learner.send(new Uint8Array(1));
    learner.closed();
    await expect(third).rejects.toThrow("has disconnected");
    await expect(learner.send(new Uint8Array(1))).rejects.toThrow("has disconnected");
  });
});
