import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { admin, create, toBinary } from "../../../wire/proto/index.ts";
import type { CallListener } from "../../../wire/rpc/call-types.ts";
import { downloadFrom } from "./download.ts";

const minuteMs = 60_000;
const snapshot = { lastIncluded: { term: 1n, index: 9n }, checksum: new Uint8Array(32) };
const metadata = toBinary(
  admin.SnapshotPieceSchema,
  create(admin.SnapshotPieceSchema, { snapshot }),
);

const clock = {
  setTimer(delayMs: number, callback: () => void) {
    const timer = setTimeout(callback, delayMs);
    return { cancel: () => clearTimeout(timer) };
  },
};

/** The end of the call that receives the node's messages. */
let listener: CallListener;
const channel = {
  open(_: unknown, given: CallListener) {
    listener = given;
    return { send: vi.fn(), end: vi.fn(), cancel: vi.fn() };
  },
};
const caller = { connected: async () => channel, headers: async () => ({}) };
const download = () => downloadFrom("node:1", caller as never, clock as never, {});

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

it("waits for a node that takes 59 minutes to create the snapshot, but not for a stalled transfer", async () => {
  const begun = download();
  await vi.advanceTimersByTimeAsync(59 * minuteMs);
  listener.received(metadata);
  const next = (await begun).pieces[Symbol.asyncIterator]().next();
  await Promise.all([
    expect(next).rejects.toThrow("no snapshot data received for 120000 ms"),
    vi.advanceTimersByTimeAsync(2 * minuteMs),
  ]);
});

it("gives up on a node that sends nothing for an hour", async () => {
  await Promise.all([
    expect(download()).rejects.toThrow("3600000 ms"),
    vi.advanceTimersByTimeAsync(60 * minuteMs),
  ]);
});
