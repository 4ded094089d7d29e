import type { Socket } from "node:net";
import { PassThrough } from "node:stream";
import { setImmediate as turn } from "node:timers/promises";
import { createClock } from "@sinonjs/fake-timers";
import { expect, it, onTestFinished, vi } from "vitest";
import { realTime } from "../../../base/timing/real-time.ts";
import { FRAME } from "./frame-types.ts";
import { FrameWriter } from "./frame-writer.ts";

it("flushes the frames of one event-loop iteration together, without copying large payloads", async () => {
  const socket = new PassThrough();
  const written: Buffer[] = [];
  socket.on("data", (chunk: Buffer) => written.push(chunk));
  const writer = new FrameWriter(socket as unknown as Socket);
  const large = Buffer.alloc(5_000, 1);
  writer.numbers(FRAME.ping, 0, 0, 1, 2);
  writer.frame(FRAME.data, 0, 1, large);
  writer.reset(3, 8);
  expect(written).toEqual([]);
  await turn();
  await turn();
  const ping = "000008060000000000" + "0000000100000002";
  const reset = "000004030000000003" + "00000008";
  const data = `001388000000000001${large.toString("hex")}`;
  expect(Buffer.concat(written).toString("hex")).toBe(ping + data + reset);
  expect(written).toHaveLength(3);
});

it("does not write after the socket has ended, since that would drop pending data", async () => {
  const socket = new PassThrough();
  const errors: unknown[] = [];
  socket.on("error", (error) => errors.push(error));
  const writer = new FrameWriter(socket as unknown as Socket);
  writer.numbers(FRAME.ping, 0, 0, 1, 2);
  writer.flush();
  socket.end();
  writer.numbers(FRAME.ping, 0, 0, 3, 4);
  writer.flush();
  await turn();
  expect(errors).toEqual([]);
  expect(socket.read()).toHaveLength(17);
});

it("sends a deferred frame with the next write, or alone after a delay", async () => {
  const socket = new PassThrough();
  const written: number[] = [];
  socket.on("data", (chunk: Buffer) => written.push(chunk.length));
  const writer = new FrameWriter(socket as unknown as Socket);
  const fake = createClock();
  const timers = vi.spyOn(realTime, "setTimeout").mockImplementation(fake.setTimeout as never);
  onTestFinished(() => timers.mockRestore());
  const turns = () => turn().then(() => turn());
  writer.frameAlong(FRAME.ping, 1, 0, Buffer.alloc(8));
  await turns();
  expect(written).toEqual([]);
  writer.reset(3, 8);
  await turns();
  expect(written).toEqual([17 + 13]);
  writer.frameAlong(FRAME.ping, 1, 0, Buffer.alloc(8));
  fake.runToLast();
  await turns();
  expect(written).toEqual([17 + 13, 17]);
});

it("flushes urgent frames immediately, after those already queued", async () => {
  const socket = new PassThrough();
  const write = vi.spyOn(socket, "write");
  const written = () => write.mock.calls.map(([chunk]) => Buffer.from(chunk).toString("hex"));
  const writer = new FrameWriter(socket as unknown as Socket);
  const reset = "000004030000000003" + "00000008";
  const message = "000007000000000001" + "0000000002" + "0102";
  writer.reset(3, 8);
  writer.flushAfter(() => writer.message(0, 1, [Buffer.of(1), Buffer.of(2)], 2));
  expect(written()).toEqual([reset + message]);
  for (let count = 0; count < 2; count++) {
    writer.flushSoon();
    writer.reset(3, 8);
  }
  await new Promise((resolve) => process.nextTick(resolve));
  expect(written()).toEqual([reset + message, reset + reset]);
  writer.reset(3, 8);
  await turn();
  expect(written()).toHaveLength(3);
});
