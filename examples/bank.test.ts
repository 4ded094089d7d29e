// @group interop
import { spawn } from "node:child_process";
import { once } from "node:events";
import { Agent, get } from "node:http";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { expect, it, onTestFinished } from "vitest";
import { temporaryDirectory } from "../test/host/engine-in.ts";
import { freeAddress } from "../test/server/access/node-with-users.ts";

const names = ["ann", "bob", "cy"];
const kills = 6;

it("examples/bank keeps its books while workers are killed, and shuts down cleanly", async () => {
  const address = await freeAddress();
  const args = [join(import.meta.dirname, "bank/main.mjs"), temporaryDirectory()];
  const bank = spawn(process.execPath, [...args, address.split(":")[1]!]);
  const closed = once(bank, "close");
  const lines: string[] = [];
  const errors: string[] = [];
  createInterface(bank.stdout).on("line", (line) => lines.push(line));
  createInterface(bank.stderr).on("line", (line) => errors.push(line));
  // Workers exit when their primary does.
  onTestFinished(() => (bank.kill("SIGKILL") ? closed.then(() => undefined) : undefined));
  const said = (pattern: RegExp) => lines.flatMap((line) => pattern.exec(line)?.[1] ?? []);
  const workers = () => said(/^worker (\d+) is ready/);
  await expect.poll(workers).toHaveLength(4);

  const balances = new Map(names.map((name) => [name, 10_000]));
  const ids: string[] = [];
  let isOver = false;
  const send = async (body: object): Promise<unknown> => {
    const request = {
      method: "POST",
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(5_000),
    };
    const response = await fetch(`http://${address}/transfers`, request);
    return await response.text();
  };
  const customers = names.map(async (from, at) => {
    for (let count = 0; !isOver; count++) {
      const [id, to, cents] = [`${from}-${count}`, names[(at + 1) % 3]!, at + 1];
      // A killed worker drops its connections. Its callers cannot know the outcome, and resend.
      let result: unknown;
      while (result === undefined)
        result = await send({ id, from, to, cents }).catch(() => undefined);
      expect(result).toBe('"done"');
      ids.push(id);
      balances.set(from, balances.get(from)! - cents).set(to, balances.get(to)! + cents);
    }
  });

  // Oldest first, so that the host and the leader are among the victims.
  for (let killed = 0; killed < kills; killed++) {
    const before = ids.length;
    process.kill(Number(workers()[killed]), "SIGKILL");
    await expect.poll(workers).toHaveLength(5 + killed);
    await expect.poll(() => ids.length).toBeGreaterThan(before + 5);
  }
  isOver = true;
  await Promise.all(customers);

  const { entries } = (await (await fetch(`http://${address}/accounts`)).json()) as {
    entries: unknown;
  };
  expect(entries).toEqual([...balances].map(([key, cents]) => ({ key, value: { cents } })));
  await expect.poll(() => new Set(said(/^receipt (\S+):/))).toEqual(new Set(ids));
  await expect.poll(() => said(/^audit of .*: (\d+)/).length).toBeGreaterThan(1);

  // Clients that keep their connections busy must not hold up the shutdown.
  const agent = new Agent({ keepAlive: true });
  onTestFinished(() => agent.destroy());
  let responses = 0;
  const keepAsking = (): void => {
    const request = get(`http://${address}/accounts`, { agent }, (response) => {
      responses += 1;
      response.resume().on("end", keepAsking);
    });
    request.on("error", () => undefined); // the bank has stopped
  };
  for (let clients = 0; clients < 16; clients++) keepAsking();
  await expect.poll(() => responses).toBeGreaterThan(50);
  bank.kill("SIGTERM");
  expect({ exit: await closed, errors }).toEqual({ exit: [0, null], errors: [] });
  const audits = said(/^audit of (\S+):/);
  expect(new Set(audits).size).toBe(audits.length);
  expect(new Set(said(/^audit of .*: (\d+)/))).toEqual(new Set(["30000"]));
  expect(said(/^worker (\d+) sends/).length).toBeGreaterThan(1);
});
