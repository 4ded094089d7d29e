import { beforeEach, describe, expect, it } from "vitest";
import { MapNode, sharedState } from "../../../../../test/server/map-node.ts";
import { workDone, workSince } from "../../../../base/work.ts";
import { encodeKvQuery } from "../../../../wire/codec/kv-query-encoder.ts";
import { encodeSessionRequest } from "../../../../wire/codec/session-request-encoder.ts";
import { decodeSessionResponse } from "../../../../wire/codec/session-response-decoder.ts";
import { Slab } from "../../../../wire/codec/slab.ts";
import { VirtualClock } from "../../driver/testing/virtual-clock.ts";
import { STREAM_DEFAULTS } from "../limits.ts";
import { RecordedCall } from "../testing/recorded-call.ts";
import { UnreadAnswers } from "../unread-answers.ts";
import { serveOperations } from "./operation-stream.ts";

const asked = 100;
const value = new Uint8Array(1024 * 1024);

let clock: VirtualClock;
let node: MapNode;
let answers: UnreadAnswers;
let call: AnsweredCall;
beforeEach(() => {
  clock = new VirtualClock();
  const shared = sharedState(["a:1"]);
  shared.data.set("k", value);
  node = new MapNode(1, shared);
  answers = new UnreadAnswers({ clock, bytesMax: 1_000_000_000 });
  call = new AnsweredCall();
  const onBug = (error: unknown): void => expect.unreachable(String(error));
  call.begin(serveOperations({ node, limits: STREAM_DEFAULTS, clock, onBug, answers }));
});

describe("an operation stream whose client sends many reads but does not consume the results", () => {
  const pair = { key: Buffer.from("k"), value, createRevision: 1, modRevision: 1, version: 1 };
  const range = { kind: "range", entries: [{ ...pair, lease: 0 }], count: 1, more: false } as const;

  it.each(["read", "query"] as const)(
    "buffers a bounded amount of data and loses no %s",
    async (kind) => {
      node.queryResult = { ...range, revision: 1 };
      const before = workDone();
      call.received(encodeSessionRequest({ operations: Array.from({ length: asked }, ask(kind)) }));
      await clock.advance(50);
      expect(answers.bytes).toBeGreaterThan(4 * value.length);
      expect(answers.bytes).toBeLessThanOrEqual(STREAM_DEFAULTS.sessionAnswerBytesMax);
      const encoded = workSince(before).find(([work]) => work === "encoding answers")?.[1] ?? 0;
      expect(encoded * 1024).toBeLessThan(4 * value.length);
      while (call.taken.length > 0) {
        for (const taken of call.taken.splice(0)) taken();
        await clock.advance(1);
      }
      expect(call.answered.sort((one, other) => one - other)).toEqual(ids);
      expect(answers.bytes).toBe(0);
    },
  );

  it("still executes the client's writes", async () => {
    call.received(encodeSessionRequest({ operations: Array.from({ length: 20 }, ask("read")) }));
    await clock.advance(50);
    const sent = node.seen.length;
    const write = { kind: "write", id: 1_000, timeoutMs: 0, command: new Uint8Array([1]) } as const;
    call.received(encodeSessionRequest({ operations: [write] }));
    expect(node.seen).toHaveLength(sent + 1);
  });
});

const ids = Array.from({ length: asked }, (_, at) => at + 1);

function ask(kind: "read" | "query") {
  return (_: unknown, at: number) => {
    const rest = { id: at + 1, timeoutMs: 0, policy: 2 };
    if (kind === "read") return { ...rest, kind, keys: [Buffer.from("k")] };
    return { ...rest, kind, query: leaseList };
  };
}

/** Any query works, because the fake node always returns the same result. */
const leaseList = encodeKvQuery({ kind: "leaseList" });

class AnsweredCall extends RecordedCall {
  readonly answered: number[] = [];
  readonly #slab = new Slab();

  protected override write(message: Uint8Array, taken?: () => void): void {
    if (taken !== undefined) this.taken.push(taken);
    const { results } = decodeSessionResponse(message, this.#slab);
    for (const result of results) {
      expect(result.kind).not.toBe("failure");
      if (!("more" in result && result.more)) this.answered.push(result.id);
    }
  }
}
