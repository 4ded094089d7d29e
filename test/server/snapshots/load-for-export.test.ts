import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import type { LogIndex } from "../../../src/base/ids.ts";
import { withScratchPages } from "../../../src/member/backup/format/load-backup.ts";
import { loadForExport } from "../../../src/member/backup/format/load-for-export.ts";
import { snapshotPieces } from "../../../src/member/backup/format/snapshot-pieces.ts";
import { KvStateMachine } from "../../../src/store/kv/kv-state-machine.ts";
import type { KvView } from "../../../src/store/kv/kv-view.ts";
import { recordValue } from "../../../src/store/kv/records/record.ts";
import { testIdentity } from "../../../src/store/storage/testing/log-session.ts";
import type { KvCommand } from "../../../src/wire/codec/kv-command.ts";
import { Slab } from "../../../src/wire/codec/slab.ts";
import { appendStamp, encodeKvWrite } from "../../../src/wire/codec/write-marks.ts";
import { withDirectory } from "../repair/stored-files.ts";

const keys = 10_000;
const keyBytes = 900;

/** Builds a store with history, aliases, a session, and TTL keys that were written out of order. */
function filledStore(): KvStateMachine {
  const machine = new KvStateMachine();
  const slab = new Slab();
  const apply = (command: KvCommand): void => {
    const stamped = appendStamp(slab, encodeKvWrite(slab, command), 1_000);
    const { refusal } = machine.apply((machine.lastApplied + 1) as LogIndex, stamped);
    expect(refusal).toBeUndefined();
  };
  apply({ kind: "leaseGrant", id: 3, ttlMs: 5_000, session: true });
  for (const alias of [-7n, 2n ** 60n]) {
    apply({ kind: "leaseGrant", id: 0, alias, ttlMs: 5_000, session: false });
  }
  for (let at = 0; at < keys; at++) {
    const key = Buffer.from(`${Math.imul(at, 0x9e3779b1)}`.padEnd(keyBytes, "k"));
    const value = Buffer.alloc(at === 5 ? 20_000 : 4, at);
    apply({ kind: "put", key, value, lease: 0, ttlMs: 60_000 + at });
  }
  return machine;
}

function contentsOf(view: KvView): unknown {
  const records: string[] = [];
  view.walk((key, record) => {
    const { createRevision, modRevision, version, lease } = record;
    const value = Buffer.from(recordValue(record)).toString("hex");
    return records.push([key, value, createRevision, modRevision, version, lease].join()) > 0;
  });
  const { clock, leases, aliasedLeases } = view.state.leases;
  return [view.revision, records, clock, [...leases()], [...aliasedLeases!()]];
}

it("loads keys and leases, and writes them to the scratch files only once", () =>
  withDirectory(new Map(), async (directory) => {
    const source = filledStore();
    const lastIncluded = { term: 1, index: source.lastApplied } as never;
    const meta = { createdAtMs: 0, authorId: testIdentity.nodeId, lastIncluded };
    const state = { meta, configuration: testIdentity.bootstrap, stateMachine: source };
    const path = join(directory, "scratch");
    await withScratchPages(path, async (scratch) => {
      const { view, leases } = await loadForExport(snapshotPieces(state), scratch);
      expect(leases).toBe(keys + 3);
      expect(contentsOf(view)).toEqual(contentsOf(source.view()));
      const bytes = readdirSync(path).reduce(
        (sum, name) => sum + statSync(join(path, name)).size,
        0,
      );
      expect(bytes).toBeGreaterThan(0);
      expect(bytes).toBeLessThan(1.5 * keys * keyBytes);
    });
  }));
