import { connectAdmin } from "@d-engine/client";
import { describe, expect, it } from "vitest";
import { engineIn, temporaryDirectory } from "./engine-in.js";

const MIB = 2 ** 20;

describe("admin.status", () => {
  it("tells how full the store and the disk are, also over the network", async () => {
    const settings = { storeBytesMax: 16 * MIB, listen: "127.0.0.1:0" };
    const engine = await engineIn(temporaryDirectory(), settings);
    await using remote = connectAdmin([engine.address ?? ""]);
    for (let i = 0; i < 14; i++) await engine.client().put(`big/${i}`, new Uint8Array(MIB));
    for (const admin of [engine.admin, remote]) {
      const { space } = await admin.status();
      expect(space).toMatchObject({ quotaBytes: 16 * MIB, level: "scarce" });
      expect(Math.round((space?.usedBytes ?? 0) / MIB)).toBe(14);
      expect(space?.diskFreeBytes).toBeGreaterThan(MIB);
    }
  });
});
