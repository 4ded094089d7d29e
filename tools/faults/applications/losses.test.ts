// @group processes quick
import { describe, expect, it } from "vitest";
import { isWindows, skipAllIf } from "../../checks/platforms/skips.ts";
import type { AppProcess } from "./app-process.ts";
import { Stage } from "./stage.ts";

skipAllIf(isWindows, "the simulated machine has Unix paths");

describe("a job that runs in a guest", () => {
  it.each([
    { troubled: "worker", fault: "block", options: {}, runs: [102] },
    { troubled: "worker", fault: "block", options: { ttlMs: 10_000 }, runs: [102, 103] },
    { troubled: "worker", fault: "suspend", options: {}, runs: [102, 103] },
    { troubled: "host", fault: "block", options: {}, runs: [102] },
    { troubled: "host", fault: "suspend", options: {}, runs: [102] },
  ] as const)(
    "runs in $runs after a $fault of the $troubled, with options $options",
    async ({ troubled, fault, options, runs }) => {
      using stage = new Stage();
      const [host, worker, rival] = [await stage.start(), await stage.start(), await stage.start()];
      const started: number[] = [];
      const jobsOf = ({ client, library }: AppProcess) => library.queue(client, "work");
      const work = (process: AppProcess) =>
        void jobsOf(process).work(() => {
          started.push(process.system.pid);
          return process.sleep(2_000);
        }, options);
      await stage.run(worker, work);
      const { id } = await stage.run(host, (process) => jobsOf(process).add("job"));
      await stage.pass(1_000);
      await stage.run(rival, work);
      stage.inflict({ host, worker }[troubled], fault, 120_000);
      await stage.pass(180_000);
      const job = await stage.run(rival, (process) => jobsOf(process).get(id));
      expect([started, job?.state]).toEqual([runs, "completed"]);
    },
  );
});

it("the leadership of a killed process passes on at once, whether that is the host or a guest", async () => {
  using stage = new Stage();
  const processes = [await stage.start(), await stage.start(), await stage.start()];
  const leaders: AppProcess[] = [];
  for (const process of [processes[1]!, processes[0]!, processes[2]!]) {
    const lead = () => new Promise(() => leaders.push(process));
    stage.begin(process, ({ client, library }) =>
      library.runAsLeader(client, "l", lead, { ttlMs: 60_000 }),
    );
    await stage.pass(100);
  }
  for (const _killed of ["a guest", "the host"]) {
    stage.inflict(leaders.at(-1)!, "kill");
    await stage.pass(1_000);
  }
  expect(leaders.map(({ system }) => system.pid)).toEqual([102, 101, 103]);
});

it("a host that blocks while it opens its session still adds a job before a put", async () => {
  using stage = new Stage();
  const host = await stage.start();
  const jobs = await stage.run(host, ({ client, library }) => library.queue(client, "work"));
  const logged = new Set<unknown>();
  stage.begin(host, () => jobs.add("opens the session"));
  stage.machine.onDiskWrite = (inode) => void logged.add(inode);
  await stage.until(() => logged.size > 0);
  stage.inflict(host, "block", 33_000);
  const calls = stage.run(host, ({ client }) =>
    Promise.all([jobs.add("job"), client.put("key", "")]),
  );
  expect(await calls).toMatchObject([{ added: true }, {}]);
});
