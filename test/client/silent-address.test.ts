// @group processes
import { spawn } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { setImmediate as turn } from "node:timers/promises";
import { afterEach, beforeEach, expect, it } from "vitest";
import { Http2Channel } from "../../src/wire/rpc/client/http2-channel.ts";

const listen = `require("net").createServer().listen({ port: 0, host: "127.0.0.1", backlog: 1 },
  function () { console.log(this.address().port); })`;

let stopped: ReturnType<typeof spawn>;
let waiting: Socket[];
let port: number;
let begun: Socket[];
const note = (message: unknown): void => {
  begun.push((message as { readonly socket: Socket }).socket);
};

/** Sets up a port where connects hang: its process is stopped and its backlog is full. */
beforeEach(async () => {
  stopped = spawn(process.execPath, ["-e", listen], { stdio: ["ignore", "pipe", "inherit"] });
  const [told] = (await once(stopped.stdout!, "data")) as [Buffer];
  port = Number(told);
  stopped.kill("SIGSTOP");
  waiting = Array.from({ length: 8 }, () => connect(port, "127.0.0.1"));
  await once(waiting[0]!, "connect");
  begun = [];
  subscribe("net.client.socket", note);
});

afterEach(() => {
  unsubscribe("net.client.socket", note);
  for (const socket of waiting) socket.destroy();
  stopped.kill("SIGKILL");
});

it("aborts its connection attempts on close and starts no new ones", async () => {
  const channel = new Http2Channel(`127.0.0.1:${port}`, { answerBytesMax: -1 });
  const isUp = channel.becomesUp(60_000);
  await expect.poll(() => begun.length).toBe(1);
  expect(begun[0]?.connecting).toBe(true);
  channel.close();
  expect(await isUp).toBe(false);
  await expect.poll(() => begun[0]?.closed).toBe(true);
  for (let turns = 0; turns < 100; turns++) await turn();
  expect(begun).toHaveLength(1);
});
