import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import type { LogIndex } from "../../../src/base/ids.ts";
import { loadStore, withScratchPages } from "../../../src/member/backup/format/load-backup.ts";
import { snapshotPieces } from "../../../src/member/backup/format/snapshot-pieces.ts";
import { KvStateMachine } from "../../../src/store/kv/kv-state-machine.ts";
import { testIdentity } from "../../../src/store/storage/testing/log-session.ts";
import { Slab } from "../../../src/wire/codec/slab.ts";
import { encodeKvWrite } from "../../../src/wire/codec/write-marks.ts";
import { putOf } from "../repair/checkpoint-samples.ts";
import { withDirectory } from "../repair/stored-files.ts";

describe("scratch pages", () => {
  const leftover = new Map([["scratch/4278190080.pages", Buffer.from("from a killed process")]]);

  it("take the part of a loaded store that exceeds the memory limit", () =>
    withDirectory(leftover, async (directory) => {
      const source = new KvStateMachine();
      const keys = source.paged.changedBytesMax / 2 ** 20 + 2;
      for (let n = 1; n <= keys; n++) {
        const put = putOf(`k${n}`, "", { value: Buffer.alloc(2 ** 20, n) });
        source.apply(n as LogIndex, encodeKvWrite(new Slab(), put));
      }
      const lastIncluded = { term: 1, index: keys } as never;
      const meta = { createdAtMs: 0, authorId: testIdentity.nodeId, lastIncluded };
      const state = { meta, configuration: testIdentity.bootstrap, stateMachine: source };
      await withScratchPages(join(directory, "scratch"), async (scratch) => {
        const { machine } = await loadStore(snapshotPieces(state), scratch);
        expect(machine.paged.changedBytes).toBeLessThan(4 * 2 ** 20);
        expect([machine.keys, machine.getByString("k2")?.at(-1)]).toEqual([keys, 2]);
      });
      expect(readdirSync(directory)).toEqual([]);
    }));

  it("are removed after a failure", () =>
    withDirectory(new Map(), async (directory) => {
      const path = join(directory, "scratch");
      const failing = withScratchPages(path, async (scratch) => {
        const writer = scratch.create();
        await writer.write(Uint8Array.of(1));
        await writer.commit();
        await writer.close();
        throw new Error(`failed with ${readdirSync(path).length} file`);
      });
      await expect(failing).rejects.toThrow("failed with 1 file");
      expect(existsSync(path)).toBe(false);
    }));
});
