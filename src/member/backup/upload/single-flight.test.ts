import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, it } from "vitest";
import { SingleFlight } from "./single-flight.ts";

it("gives the callers during a run one later run, each time", async () => {
  const ends: (() => void)[] = [];
  const flight = new SingleFlight(() => new Promise((resolve) => ends.push(resolve)));
  const served: string[] = [];
  const ask = (name: string) => void flight.run().then(() => served.push(name));
  const endRun = async () => {
    expect(ends).toHaveLength(1);
    ends.pop()!();
    await nextTurn();
    return served.splice(0).join("");
  };
  for (const name of "abc") ask(name);
  void flight.pending!.then(() => served.push("."));
  expect(await endRun()).toBe("a");
  ask("d");
  expect([await endRun(), await endRun(), flight.pending]).toEqual(["bc.", "d", undefined]);
});
