import { Prng } from "@d-engine/simulator";
import { expect, it } from "vitest";
import { freePorts } from "./ports.js";

it("gives no port to two clusters, even if neither has started to listen", async () => {
  const first = await freePorts(6, new Prng(1));
  const second = await freePorts(6, new Prng(1));
  expect(new Set([...first, ...second]).size).toBe(12);
});
