import { expect, it } from "vitest";
import { CLUSTER_HEADER, FOR_CLUSTER_HEADER } from "../../../client/connections/known-cluster.ts";
import { received } from "../../server/peers/testing/received-headers.ts";
import { ofCluster } from "./own-cluster.ts";
import type { ServedService } from "./served-call.ts";

it("rejects calls and streams meant for another cluster without running their handlers", () => {
  const done: string[] = [];
  const service = {
    service: {},
    unary: { put: () => done.push("put") },
    streams: { watch: () => done.push("watch") },
  };
  const { unary, streams } = ofCluster("ours", service as unknown as ServedService);
  const call = (headers: Record<string, string>) => ({ headers: received(headers) }) as never;
  const refusal = expect.objectContaining({
    status: "FAILED_PRECONDITION",
    headers: { [CLUSTER_HEADER]: "ours" },
  });
  for (const run of [unary?.put, streams?.watch] as ((...args: unknown[]) => void)[]) {
    const serve = (headers: Record<string, string>) =>
      run === unary?.put ? run(new Uint8Array(0), call(headers)) : run(call(headers));
    expect(() => serve({ [FOR_CLUSTER_HEADER]: "theirs" })).toThrow(refusal);
    serve({ [FOR_CLUSTER_HEADER]: "ours" });
    serve({});
  }
  expect(done).toEqual(["put", "put", "watch", "watch"]);
});
