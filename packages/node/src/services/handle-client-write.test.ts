import { describe, expect, it } from "vitest";
import { MapNode, sharedState } from "../../../server/test/map-node.js";
import { ANONYMOUS } from "../kv-node/caller.js";
import { Cancellation } from "../streams/operations/cancellation.js";
import { handleClientWrite } from "./handle-client-write.js";

const put = () => Buffer.from("12080a060a016b120176", "hex");
const context = {
  caller: ANONYMOUS,
  signal: AbortSignal.any([]),
  timeoutMs: undefined,
  authority: "",
  path: "",
  headers: { get: () => [] },
  greet: () => undefined,
};

describe("handleClientWrite", () => {
  it("hands the node bytes of its own, which the connection does not write to", async () => {
    const node = new MapNode(1, sharedState([]));
    let command: Uint8Array | undefined;
    const write = node.write.bind(node);
    node.write = (bytes, options) => {
      command = bytes;
      return write(bytes, options);
    };
    const request = put();
    await handleClientWrite(node)(request, context);
    request.fill(0);
    expect(Buffer.from(command ?? []).toString("hex")).toBe("0a060a016b120176");
  });

  it("hands on the deadline and the end of the call in options that can be copied", async () => {
    const node = new MapNode(1, sharedState([]));
    let copied: unknown;
    const write = node.write.bind(node);
    node.write = (bytes, options) => {
      copied = { ...options };
      return write(bytes, options);
    };
    // The calls of a port are objects of classes, whose getters a copy lacks.
    const cancellation = new Cancellation();
    await handleClientWrite(node)(put(), Object.create({ ...context, timeoutMs: 7, cancellation }));
    expect(copied).toEqual({ caller: ANONYMOUS, timeoutMs: 7, signal: cancellation });
  });
});
