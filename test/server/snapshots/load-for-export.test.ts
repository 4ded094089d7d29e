import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { appendStamp, encodeKvWrite, type KvCommand, Slab } from "@d-engine/codec";
import type { LogIndex } from "@d-engine/core";
import { KvStateMachine, type KvView, recordValue } from "@d-engine/kv";
import { testIdentity } from "@d-engine/storage/testing";
import { expect, it } from "vitest";
import { withScratchPages } from "../../../backup/src/format/load-backup.js";
import { loadForExport } from "../../../backup/src/format/load-for-export.js";
import { snapshotPieces } from "../../../backup/src/format/snapshot-pieces.js";
import { withDirectory } from "../repair/stored-files.js";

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
