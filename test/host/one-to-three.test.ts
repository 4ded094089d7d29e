// @group processes
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFailed, onTestFinished } from "vitest";
import { connect } from "../../src/client/index.ts";
import { queue } from "../../src/jobs/index.ts";
import { freeAddresses, ROOT } from "../../tools/harness/index.ts";
import { GuideMachines, type Program } from "./guide-machines.ts";

const guide = readFileSync(join(ROOT, "docs/one-to-three.md"), "utf8");
const blocks = [...guide.matchAll(/```sh example\n(.*?)```/gs)].map(([, code]) => code!);
const isStep = (line: string) => /^(charged|shipped) /.test(line);
const eventually = <T>(read: () => T) => expect.poll(read, { timeout: 60_000 });

/** Places an order with one program every few milliseconds. Every tenth order sleeps for a day. */
class Customer {
  readonly accepted: string[] = [];
  readonly sleeping: string[] = [];
  readonly errors: string[] = [];
  readonly #timer: NodeJS.Timeout;
  #pending: Promise<void> | undefined;

  constructor({ url }: Program) {
    this.#timer = setInterval(() => {
      this.#pending ??= this.#order(url);
    }, 25);
    onTestFinished(() => clearInterval(this.#timer));
  }

  async #order(url: string): Promise<void> {
    const sleepsLong = this.accepted.length % 10 === 0;
    const body = JSON.stringify({ waitMs: sleepsLong ? 86_400_000 : 200 });
    try {
      const response = await fetch(url, { method: "POST", body });
      const text = await response.text();
      (response.ok ? this.accepted : this.errors).push(text);
      if (response.ok && sleepsLong) this.sleeping.push(text);
    } catch (error) {
      this.errors.push(String(error));
    }
    this.#pending = undefined;
  }

  async isServed(): Promise<void> {
    const before = this.accepted.length;
    await eventually(() => this.accepted.length).toBeGreaterThan(before + 10);
  }

  async leave(): Promise<void> {
    clearInterval(this.#timer);
    await this.#pending;
  }
}

it("follows the growth guide under traffic, and then survives the loss of the first machine", async () => {
  const addresses = await freeAddresses(3);
  const machines = new GuideMachines(guide, addresses);
  const { programs } = machines;
  const remarks = () => programs.map(({ lines }) => lines.filter((line) => !isStep(line)));
  onTestFailed(() => console.log(remarks()));
  const customers: Customer[] = [];
  const visit = async (program: Program) => {
    customers.push(new Customer(program));
    await customers.at(-1)!.isServed();
  };
  const steps = (from = programs) => from.flatMap(({ lines }) => lines.filter(isStep));
  const [secure, deploy, addUser, startWorker, addMembers, listMembers] = blocks;
  expect(blocks).toHaveLength(6);
  expect(blocks.join().match(/npx d-engine/g)!.length).toBeLessThanOrEqual(5);

  await machines.run("# on 10.0.0.1\nnode main.mjs");
  await visit(programs[0]!);
  await machines.run(secure!);
  await machines.run(deploy!);
  await visit(programs[1]!);
  await customers[0]!.leave();
  programs[0]!.child.kill("SIGTERM");
  expect(await once(programs[0]!.child, "close")).toEqual([0, null]);

  await machines.run(addUser!);
  await machines.run(startWorker!);
  await machines.run(addMembers!);
  await visit(programs[3]!);
  await eventually(async () => (await machines.run(listMembers!)).match(/, voter/g)).toHaveLength(
    3,
  );
  expect(await machines.run(listMembers!.replace("10.0.0.2", "10.0.0.1"))).not.toContain("unix:");
  const settings = machines.localize("1", "/etc/d-engine/node.toml");
  const joinLine = machines.localize("1", /^join = .*/m.exec(guide)![0]);
  writeFileSync(settings, readFileSync(settings, "utf8").replace("[cluster]", `$&\n${joinLine}`));
  const survivors = programs.slice(2);
  for (const program of survivors) await eventually(() => steps([program])).not.toEqual([]);
  expect(customers.flatMap(({ errors }) => errors)).toEqual([]);
  expect(new Set(steps()).size).toBe(steps().length);

  const read = (name: string) => readFileSync(machines.localize("1", `secrets/${name}`), "utf8");
  const tls = { ca: read("ca.pem"), cert: read("client/cert.pem"), key: read("client/key.pem") };
  await using root = await connect(addresses, { tls, token: read("root.token").trim() });
  const orders = queue(root, "orders");
  const shipped = async () =>
    (await root.range({ prefix: "shipped/" })).entries.map(({ key }) =>
      Buffer.from(key).toString().slice("shipped/".length),
    );
  const { jobs: asleep } = await orders.list("delayed", { limit: 1_000 });
  const stored = [
    ...asleep.map(({ id }) => `charged ${id}`),
    ...(await shipped()).flatMap((id) => [`charged ${id}`, `shipped ${id}`]),
  ];
  expect(stored).toContain(`charged ${customers[0]!.sleeping[0]}`);

  programs[1]!.child.kill("SIGKILL");
  await customers[1]!.leave();
  await customers[2]!.isServed();
  const worked = steps([programs[2]!]).length;
  await eventually(() => steps([programs[2]!]).length).toBeGreaterThan(worked);
  await customers[2]!.leave();
  for (const id of customers.flatMap(({ sleeping }) => sleeping)) {
    await eventually(() => orders.runNow(id)).toBe(true);
  }
  const accepted = customers.flatMap((customer) => customer.accepted);
  await eventually(shipped).toEqual(expect.arrayContaining(accepted));
  await eventually(() => steps()).toEqual(
    expect.arrayContaining(accepted.map((id) => `shipped ${id}`)),
  );
  const repeated = steps().filter((step, at, all) => all.indexOf(step) < at);
  expect(repeated.filter((step) => stored.includes(step))).toEqual([]);

  await machines.run(deploy!.replace(/^cp .*/m, ""));
  await visit(programs[5]!);
  expect(await orders.get(customers[3]!.accepted[0]!)).toBeDefined();
}, 240_000);
