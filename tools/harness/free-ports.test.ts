import { expect, it } from "vitest";
import { freePorts } from "./free-ports.ts";

it("gives no port to two clusters, even if neither has started to listen", async () => {
  const ports = (await Promise.all([freePorts(6), freePorts(6)])).flat();
  expect(new Set(ports).size).toBe(12);
  expect(Math.max(...ports)).toBeLessThan(32_768);
});
