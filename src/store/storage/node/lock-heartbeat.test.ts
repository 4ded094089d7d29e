import fs from "node:fs";
import { tmpdir } from "node:os";
import { describe, expect, it, onTestFinished } from "vitest";
import { VirtualClock } from "../../../member/node/driver/testing/virtual-clock.ts";
import { readRecords } from "./holder-record.ts";
import { type LocalSystem, localSystem } from "./local-system.ts";
import { findRemoteHolder } from "./lock-contender.ts";
import { LockHeartbeat } from "./lock-heartbeat.ts";

/** File calls that finish at once, so that a virtual clock can drive them. */
const files = Object.fromEntries(
  (["lstat", "readdir", "readFile", "rename", "rm", "writeFile"] as const).map((name) => [
    name,
    async (...args: unknown[]) => Reflect.apply(fs[`${name}Sync`], fs, args),
  ]),
);

/** A holder on the machine `db-1` that has had the lock for a minute. */
async function restingHolder() {
  const directory = fs.mkdtempSync(`${tmpdir()}/heartbeat-`);
  const clock = Object.assign(new VirtualClock(), { wallMs: () => Date.now() });
  const system: LocalSystem = { ...localSystem, clock, files: { ...localSystem.files, ...files } };
  const setup = { machine: { id: "1", name: "db-1" }, lock: "1".repeat(16), flock: false };
  const heartbeat = await LockHeartbeat.start(directory, { ...setup, localDisk: true }, system);
  onTestFinished(() => heartbeat.stop().then(() => fs.rmSync(directory, { recursive: true })));
  await clock.advance(60_000);
  const path = `${directory}/holder`;
  const contend = async (localDisk: boolean) => {
    const id = "2".repeat(16);
    fs.writeFileSync(`${directory}/${id}`, "");
    // The contender's socket shows the time of the file system, by which the holder is long silent.
    fs.utimesSync(`${directory}/${id}`, new Date(), Date.now() / 1_000 + 3_600);
    const records = await readRecords(directory, system);
    const other = { machine: { id: "2", name: "db-2" }, hasFlock: false, evicts: true, localDisk };
    const held = findRemoteHolder({ directory, id, records, system, ...other });
    await clock.advance(10_000);
    return await held;
  };
  return { clock, path, contend, changedNs: () => fs.statSync(path, { bigint: true }).ctimeNs };
}

describe("A holder at rest", () => {
  it("writes only while another machine contends for the lock, which it keeps", async () => {
    const { clock, contend, changedNs, path } = await restingHolder();
    const state = () => [changedNs(), fs.readFileSync(path, "utf8")];
    const before = state();
    await clock.advance(60_000);
    expect(state()).toEqual(before);
    expect(await contend(false)).toMatchObject({ holder: "a process on the machine db-1" });
    const after = state();
    await clock.advance(60_000);
    expect(state()).toEqual(after);
  });

  it("is not waited for on a disk that cannot be shared, as after a power loss", async () => {
    expect(await (await restingHolder()).contend(true)).toBeUndefined();
  });

  it("restores its record", async () => {
    const { clock, path } = await restingHolder();
    fs.rmSync(path);
    await clock.advance(2_000);
    expect(fs.existsSync(path)).toBe(true);
  });
});

it("replaces the last holder's record in one step, so that a kill cannot tear it", async () => {
  const directory = fs.mkdtempSync(`${tmpdir()}/heartbeat-`);
  const path = `${directory}/holder`;
  fs.writeFileSync(path, "{}");
  const { ino } = fs.statSync(path);
  const setup = { machine: { id: "1", name: "db-1" }, lock: "1".repeat(16), flock: false };
  const heartbeat = await LockHeartbeat.start(directory, setup);
  onTestFinished(() => heartbeat.stop().then(() => fs.rmSync(directory, { recursive: true })));
  expect(fs.statSync(path).ino).not.toBe(ino);
});
