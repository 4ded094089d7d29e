// @group processes
import { crc32 } from "node:zlib";
import { describe, expect, it } from "vitest";
import { nodeId, type Term } from "../../../src/base/ids.ts";
import { SnapshotCalls } from "../../../src/member/server/peers/snapshot-calls.ts";
import {
  encodeChunk,
  encodeInstallSnapshot,
} from "../../../src/member/server/peers/snapshot-codec.ts";
import { labelOf, sampleFile } from "../../../src/member/server/peers/testing/memory-snapshots.ts";
import { RecordedChannel } from "../../../src/member/server/peers/testing/recorded-channel.ts";
import { dialer } from "../../../src/member/server/wire/dial.ts";
import { PEER_PATHS } from "../../../src/member/server/wire/peer-methods.ts";
import type { InstallSnapshot, InstallSnapshotResponse } from "../../../src/raft/message.ts";
import { create, storage, toBinary } from "../../../src/wire/proto/index.ts";
import { CALL_STATUS } from "../../../src/wire/rpc/call-status.ts";
import { droppingAddress, End, open, pair } from "./transport-end.ts";

const file = sampleFile(1000);
const label = labelOf(file);
const chunkBytes = 300;

describe("PeerTransport sending a snapshot", () => {
  it("delivers a window of chunks as one message and returns the response", async () => {
    const [one, two] = await pair();
    const message = install(0, 4);
    one.transport.send({ to: nodeId(2), message });
    await two.until(() => two.received.length === 1);
    expect(plain(two.received[0]!.message)).toEqual(plain(message));
    expect(two.received[0]!.from).toBe(1);
    two.transport.send({ to: nodeId(1), message: answer(0, true) });
    await one.until(() => one.received.length === 1);
    expect(one.received).toEqual([{ from: 2, message: answer(0, true) }]);
  });

  it("asks where to resume by sending a message with no chunks", async () => {
    const [one, two] = await pair();
    one.transport.send({ to: nodeId(2), message: install(0, 0) });
    await two.until(() => two.received.length === 1);
    expect(plain(two.received[0]!.message)).toEqual(plain(install(0, 0)));
    two.transport.send({ to: nodeId(1), message: answer(3, false) });
    await one.until(() => one.received.length === 1);
    expect(one.received[0]!.message).toEqual(answer(3, false));
  });

  it("drops and counts a message while the previous one is in flight", async () => {
    const [one, two] = await pair();
    one.transport.send({ to: nodeId(2), message: install(0, 1) });
    one.transport.send({ to: nodeId(2), message: install(1, 2) });
    expect(one.transport.metrics).toMatchObject({ messagesSent: 1, messagesDropped: 1 });
    await two.until(() => two.received.length === 1);
    two.transport.send({ to: nodeId(1), message: answer(1, false) });
    await one.until(() => one.received.length === 1);
    one.transport.send({ to: nodeId(2), message: install(1, 2) });
    await two.until(() => two.received.length === 2);
    expect(plain(two.received[1]!.message)).toEqual(plain(install(1, 2)));
  });

  it("times out a call to an unresponsive peer, so that the next message can be sent", async () => {
    const timers: (() => void)[] = [];
    const setTimer = (_delayMs: number, run: () => void) => {
      timers.push(run);
      return { cancel: () => undefined };
    };
    const [one, two] = await pair({ first: { setTimer } });
    one.transport.send({ to: nodeId(2), message: install(0, 1) });
    await two.until(() => two.received.length === 1);
    // The first bytes received count as a sign of life and restart the timer.
    const hasTimedOut = (): boolean => {
      timers.pop()?.();
      return one.transport.metrics.snapshotCallsFailed === 1;
    };
    await one.until(hasTimedOut, { poll: true });
    one.transport.send({ to: nodeId(2), message: install(0, 2) });
    await two.until(() => two.received.length === 2);
    two.transport.send({ to: nodeId(1), message: answer(2, false) });
    await one.until(() => one.received.length === 1);
    expect(one.received[0]!.message).toEqual(answer(2, false));
  });

  it("keeps waiting for a response while the peer is still receiving chunks", () => {
    const channel = new RecordedChannel();
    const timers: (() => void)[] = [];
    const calls = new SnapshotCalls({
      dial: () => channel,
      headers: () => ({}),
      refuse: () => undefined,
      onAnswer: () => undefined,
      onFailed: () => undefined,
      callTimeoutMs: 60_000,
      answerTimeoutMs: 1_000,
      setTimer: (_, run) => {
        timers.push(run);
        return { cancel: () => undefined };
      },
    });
    calls.install(install(0, 1));
    const { taken = [] } = channel.opened[0] ?? {};
    while (taken.length > 0) taken.shift()?.();
    for (channel.bytesReceived = 17; channel.bytesReceived < 100; channel.bytesReceived += 17) {
      timers.pop()?.();
      expect(timers).toHaveLength(1);
    }
    timers.pop()?.();
    timers.pop()?.();
    expect(timers).toHaveLength(0);
  });

  it("drops a message to an unreachable peer and delivers once the peer is reachable", async () => {
    const [one, two] = await pair();
    const away = new End(3);
    open.push(away);
    one.transport.setMembers([{ id: nodeId(3), address: await droppingAddress() }]);
    one.transport.send({ to: nodeId(3), message: install(0, 1) });
    await one.until(() => one.transport.metrics.snapshotCallsFailed === 1, { poll: true });
    one.transport.setMembers([{ id: nodeId(2), address: two.address }]);
    one.transport.send({ to: nodeId(2), message: install(0, 1) });
    await two.until(() => two.received.length === 1);
  });

  it("splits a whole snapshot sent in one call into size-limited messages", async () => {
    const [one, two] = await pair({ second: { installBytesMax: 700 } });
    one.transport.send({ to: nodeId(2), message: install(0, 4) });
    await two.until(() => two.received.length === 1);
    expect(plain(two.received[0]!.message)).toEqual(plain(install(0, 2)));
    two.transport.send({ to: nodeId(1), message: answer(2, false) });
    await two.until(() => two.received.length === 2);
    expect(plain(two.received[1]!.message)).toEqual(plain(install(2, 4)));
    two.transport.send({ to: nodeId(1), message: answer(0, true) });
    await one.until(() => one.received.length === 1);
    expect(one.received[0]!.message).toEqual(answer(0, true));
  });

  it("ends the call when the receiver asks for a chunk other than the next one", async () => {
    const [one, two] = await pair({ second: { installBytesMax: 700 } });
    one.transport.send({ to: nodeId(2), message: install(0, 4) });
    await two.until(() => two.received.length === 1);
    two.transport.send({ to: nodeId(1), message: answer(1, false) });
    await one.until(() => one.received.length === 1);
    expect(one.received[0]!.message).toEqual(answer(1, false));
    expect(two.received).toHaveLength(1);
  });

  it("delivers nothing between nodes of different clusters", async () => {
    const [one, two] = await pair({ secondCluster: "d".repeat(32) });
    one.transport.send({ to: nodeId(2), message: install(0, 1) });
    await one.until(() => one.transport.metrics.snapshotCallsFailed === 1, { poll: true });
    expect(two.received).toEqual([]);
    expect(one.received).toEqual([]);
  });
});

describe("the InstallSnapshot handler", () => {
  const sender = { term: 3 as Term, leaderId: nodeId(1), totalChunks: 4 };
  const metadata = { label, chunkBytes };
  const first = encodeChunk(sender, chunk(0), metadata);
  it.each([
    {
      name: "a call with no chunks",
      frames: [],
      code: CALL_STATUS.INVALID_ARGUMENT,
      says: /no chunk/,
    },
    {
      name: "undecodable bytes",
      frames: [Buffer.of(7)],
      code: CALL_STATUS.INVALID_ARGUMENT,
    },
    {
      name: "a first chunk without metadata",
      frames: [encodeChunk(sender, chunk(0), undefined)],
      code: CALL_STATUS.INVALID_ARGUMENT,
      says: /no metadata/,
    },
    {
      name: "a chunk from another leader",
      frames: [encodeChunk({ ...sender, leaderId: nodeId(7) }, chunk(0), metadata)],
      code: CALL_STATUS.INVALID_ARGUMENT,
      says: /node 7 as leader/,
    },
    {
      name: "an inconsistent chunk count",
      frames: [encodeChunk({ ...sender, totalChunks: 5 }, chunk(0), metadata)],
      code: CALL_STATUS.INVALID_ARGUMENT,
      says: /1000 bytes in 300-byte chunks do not make 5/,
    },
    {
      name: "a chunk of the wrong size",
      frames: [first, encodeChunk(sender, { ...chunk(1), data: file.slice(0, 5) }, undefined)],
      code: CALL_STATUS.INVALID_ARGUMENT,
      says: /has 5 bytes, expected 300/,
    },
    {
      name: "a gap between chunks",
      frames: [first, encodeChunk(sender, chunk(2), undefined)],
      code: CALL_STATUS.INVALID_ARGUMENT,
      says: /chunk 2 is out of order after chunk 0/,
    },
    {
      name: "more chunks than announced",
      frames: [
        encodeChunk(sender, chunk(3), metadata),
        encodeChunk(sender, { ...chunk(3), sequence: 4 }, undefined),
      ],
      code: CALL_STATUS.INVALID_ARGUMENT,
    },
    {
      name: "a checksum of the wrong length",
      frames: [encodeChunk(sender, chunk(0), { ...metadata, label: { ...label, checksum: file } })],
      code: CALL_STATUS.INVALID_ARGUMENT,
      says: /1000 bytes, expected 32/,
    },
    {
      name: "a chunk without its checksum",
      frames: [toBinary(storage.SnapshotChunkSchema, create(storage.SnapshotChunkSchema, {}))],
      code: CALL_STATUS.INVALID_ARGUMENT,
      says: /chunk_checksum/,
    },
    {
      name: "a chunk over the message size limit",
      frames: [new Uint8Array(5 * 1024 * 1024)],
      code: CALL_STATUS.RESOURCE_EXHAUSTED,
    },
  ])("rejects $name and keeps serving", async ({ frames, code, says }) => {
    const [one, two] = await pair();
    const refused = await call(two, one, frames);
    expect(refused.code).toBe(code);
    if (says !== undefined) expect(refused.details).toMatch(says);
    expect(two.received).toEqual([]);
    one.transport.send({ to: nodeId(2), message: install(0, 4) });
    await two.until(() => two.received.length === 1);
  });

  it("rejects a third concurrent call from one peer", async () => {
    const [one, two] = await pair();
    const frames = [...encodeInstallSnapshot(install(0, 1))];
    const clients = [call(two, one, frames), call(two, one, frames)];
    await two.until(() => two.received.length === 2);
    expect(await call(two, one, frames)).toMatchObject({ code: CALL_STATUS.RESOURCE_EXHAUSTED });
    two.transport.send({ to: nodeId(1), message: answer(1, false) });
    two.transport.send({ to: nodeId(1), message: answer(1, false) });
    expect(await Promise.all(clients)).toEqual([answered, answered]);
  });
});

const answered = { code: CALL_STATUS.OK, answers: 1 };

/** Makes a raw InstallSnapshot call with the identity of node `as`. */
function call(
  to: End,
  as: End,
  frames: readonly Uint8Array[],
): Promise<{ readonly code: number; readonly details?: string; readonly answers?: number }> {
  const calls = dialer()(to.address, { kind: "sendSnapshots" });
  const start = {
    path: PEER_PATHS.installSnapshot,
    headers: as.transport.admission.ownHeaders(),
  };
  return new Promise((resolve) => {
    let answers = 0;
    const stream = calls.open(start, {
      received: () => {
        answers++;
      },
      ended: ({ code, details }) => {
        calls.close();
        resolve(code === CALL_STATUS.OK ? { code, answers } : { code, details });
      },
    });
    for (const frame of frames) stream.send(frame);
    stream.end();
  });
}

function chunk(sequence: number) {
  const data = file.slice(sequence * chunkBytes, (sequence + 1) * chunkBytes);
  return { sequence, crc32: crc32(data), data };
}

function install(from: number, to: number): InstallSnapshot {
  const chunks = Array.from({ length: to - from }, (_, at) => chunk(from + at));
  const term = 3 as Term;
  return {
    kind: "installSnapshot",
    term,
    leaderId: nodeId(1),
    label,
    totalChunks: 4,
    chunkBytes,
    chunks,
  };
}

function answer(nextChunk: number, installed: boolean): InstallSnapshotResponse {
  const { lastIncluded } = label;
  return { kind: "installSnapshotResponse", term: 3 as Term, lastIncluded, nextChunk, installed };
}

/** Converts bytes to hex strings, so that Buffers and Uint8Arrays compare equal. */
function plain(value: unknown): unknown {
  return JSON.parse(
    JSON.stringify(value, (_, part: unknown) =>
      part instanceof Uint8Array ? `0x${Buffer.from(part).toString("hex")}` : part,
    ).replaceAll(/\{"type":"Buffer","data":\[[^\]]*\]\}/g, (found) =>
      JSON.stringify(`0x${Buffer.from(JSON.parse(found).data as number[]).toString("hex")}`),
    ),
  );
}
