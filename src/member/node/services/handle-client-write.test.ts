import { describe, expect, it } from "vitest";
import { MapNode, sharedState } from "../../../../test/server/map-node.ts";
import { Cancellation } from "../../../base/timing/cancellation.ts";
import { ANONYMOUS } from "../kv-node/caller.ts";
import { handleClientWrite } from "./handle-client-write.ts";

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
  it("gives the node a copy of the command instead of a view into the connection's buffer", async () => {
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

  it("passes the timeout and cancellation signal in an options object that survives object spread", async () => {
    const node = new MapNode(1, sharedState([]));
    let copied: unknown;
    const write = node.write.bind(node);
    node.write = (bytes, options) => {
      copied = { ...options };
      return write(bytes, options);
    };
    // Real calls are class instances, and a spread copy drops their getters.
    const cancellation = new Cancellation();
    await handleClientWrite(node)(put(), Object.create({ ...context, timeoutMs: 7, cancellation }));
    expect(copied).toMatchObject({ caller: ANONYMOUS, timeoutMs: 7, signal: cancellation });
  });
});
