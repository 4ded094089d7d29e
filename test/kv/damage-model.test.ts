// @group long
import { describe, expect, it } from "vitest";
import { KvStateMachine } from "../../src/store/kv/kv-state-machine.ts";
import type { Address } from "../../src/store/kv/pages/address.ts";
import { isReadable } from "../../src/store/kv/pages/damage-list.ts";
import { PageCheck } from "../../src/store/kv/pages/page-check.ts";
import { Slab } from "../../src/wire/codec/slab.ts";
import { appendStamp, encodeKvWrite } from "../../src/wire/codec/write-marks.ts";
import { repeats } from "../../tools/checks/thorough.ts";
import { applyNext, bytes } from "./commands.ts";
import { drawFrom, PagedMachine } from "./paged-machine.ts";

const keys = 300;
const keyAt = (at: number) => bytes(`key/${String(at).padStart(4, "0")}`);
type Command = Parameters<typeof encodeKvWrite>[1];
type Draw = (below: number) => number;

function drawPut(draw: Draw, at: number) {
  const value = bytes(String(draw(1_000)).padEnd(draw(12) === 0 ? 200 : 40));
  const ends = [{ ttlMs: 1 + draw(900) }, { expiresAtMs: 1 + draw(900) }, { lease: 1 + draw(30) }];
  return { kind: "put", key: keyAt(at), value, ttlMs: 0, ...ends[draw(6)] } as const;
}

function drawCommand(draw: Draw, { oldestRevision }: KvStateMachine): Command {
  const [at, id] = [draw(keys), 1 + draw(40)];
  const span = { key: keyAt(at), rangeEnd: draw(2) ? keyAt(at + draw(12)) : undefined };
  const compare = {
    ...span,
    target: "value",
    result: "notEqual",
    number: 0,
    value: bytes("x"),
  } as const;
  const others: Command[] = [
    { kind: "deleteRange", ...span },
    { kind: "txn", compares: [compare], success: [drawPut(draw, draw(keys))], failure: [] },
    { kind: "leaseGrant", id: draw(2) * id, ttlMs: 500 + draw(900), session: false },
    { kind: "leaseKeepAlive", id },
    { kind: "leaseRevoke", id },
    { kind: "compact", revision: oldestRevision + 1 + draw(25) },
  ];
  return others[draw(12)] ?? drawPut(draw, at);
}

/** Flips a bit in some page or large value of a tree. Calling the result flips it back. */
function flipIn(paged: PagedMachine, tree: number, draw: Draw): () => void {
  const all: Address[] = [];
  const check = new PageCheck(paged.disk, {
    damaged: () => undefined,
    intact: (one) => all.push(one),
  });
  check.step(paged.store.forest.storedRoots[tree]!, "", Number.POSITIVE_INFINITY);
  const { file, offset } = all[draw(all.length)]!;
  const content = paged.disk.files.get(file)!;
  const flip = (): void => void content.writeUint8(content[offset]! ^ 1, offset);
  flip();
  return flip;
}

/** Returns the share of the commands that the damaged store has accepted. */
function run(seed: number): number {
  const draw = drawFrom(seed);
  const paged = new PagedMachine({ pageBytes: 256, inlineBytesMax: 64, cacheBytes: 8_192 });
  const twin = new KvStateMachine();
  const encoded = (command: Command, nowMs: number) =>
    appendStamp(new Slab(), encodeKvWrite(new Slab(), command), nowMs);
  const apply = (command: Uint8Array): void => {
    const [found, wanted] = [paged.machine, twin].map((one) => applyNext(one, command).revision);
    if (found !== wanted) expect.unreachable(`revision ${found} instead of ${wanted}`);
  };
  for (let id = 1; id <= 30; id++)
    apply(encoded({ kind: "leaseGrant", id, ttlMs: 500 + draw(900), session: false }, 1));
  for (let at = 0; at < keys; at++) apply(encoded(drawPut(draw, at), 1));
  paged.restart();
  const { machine } = paged;
  const heal = flipIn(paged, [0, 0, 1, 1, 2, 3, 4, 5][seed % 8]!, draw);
  for (const pass = machine.paged.scrub(); !pass.next().done;);
  expect(machine.paged.damage.count).toBe(1);
  let accepted = 0;
  for (let nowMs = 4; nowMs <= 1_000; nowMs += 4) {
    const command = encoded(drawCommand(draw, twin), nowMs);
    if (isReadable(() => machine.validate(command))) {
      apply(command);
      accepted++;
    }
    const due = draw(2) ? machine.expiredAt(nowMs) : machine.expiredByWallClock(nowMs);
    if (due !== undefined) apply(encoded(due, nowMs));
    while (machine.reclaim());
    if (draw(4) === 0) paged.disturb(draw);
  }
  paged.settle();
  heal();
  paged.audit();
  expect(machine.stateHash()).toEqual(twin.stateHash());
  return accepted / 250;
}

describe("a store with a damaged page", () => {
  it("can apply every command that it accepts, and expires, compacts and cleans around the page", () => {
    const shares = Array.from({ length: repeats(80) }, (_, seed) => {
      try {
        return run(seed);
      } catch (cause) {
        throw new Error(`seed ${seed}`, { cause });
      }
    });
    expect(shares.sort()[Math.floor(shares.length / 2)]).toBeGreaterThan(0.85);
  });
});
