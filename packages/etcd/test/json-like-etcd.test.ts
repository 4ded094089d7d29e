import { create, type DescMessage, type MessageInitShape } from "@d-engine/proto";
import { toJson } from "@d-engine/proto/etcd";
import fc from "fast-check";
import { expect, it } from "vitest";
import { ROUTES } from "../src/json/routes.js";
import { Bed, type CallResult, type EtcdLike, type Method } from "./bed.js";
import { plain } from "./comparable.js";
import { EtcdProcess, hasEtcd } from "./etcd-process.js";
import { type Step, steps } from "./requests.js";

/** Sends requests over HTTP and returns the raw response text. */
class JsonEtcd implements Pick<EtcdLike, "ask"> {
  readonly #post: (path: string, body: string) => Promise<string>;

  constructor(post: (path: string, body: string) => Promise<string>) {
    this.#post = post;
  }

  async ask<Request extends DescMessage, Response extends DescMessage>(
    { name, input }: Method<Request, Response>,
    request: MessageInitShape<Request>,
  ): Promise<CallResult<Response>> {
    const [path = ""] = Object.entries(ROUTES).find(([, method]) => method.name === name) ?? [];
    const body = JSON.stringify(toJson(input, create(input, request)));
    return { status: "", text: await this.#post(`/v3${path}`, body) };
  }
}

it.runIf(hasEtcd)("writes the same JSON as etcd's gateway (needs etcd)", async () => {
  const seed = Number(process.env.SEED ?? Math.floor(Math.random() * 2 ** 31));
  await using etcd = await EtcdProcess.start();
  const ours = await Bed.start();
  const theirs = new JsonEtcd(async (path, body) => {
    return await (await fetch(`http://${etcd.address}${path}`, { method: "POST", body })).text();
  });
  const own = new JsonEtcd((path, body) => ours.post(path, body));
  for (const [at, stepAt] of fc.sample(steps, { numRuns: 600, seed }).entries()) {
    const step = stepAt(BigInt(Math.max(1, ours.running.store.revision)));
    const [one, other] = [await step.ask(theirs as never), await step.ask(own as never)];
    if (!("text" in one) || !("text" in other)) throw new Error("expected a text response");
    // Error formats differ between etcd versions.
    if (one.text.includes('"code"') || hasNoOrder(step)) continue;
    expect(withoutIds(other.text), `SEED=${seed}, step ${at}`).toBe(withoutIds(one.text));
  }
});

/** etcd's order is unspecified for leases and for ties in a descending sort. */
function hasNoOrder({ name, request }: Step): boolean {
  return name === "LeaseLeases" || JSON.stringify(plain(request)).includes('"sortOrder":2');
}

function withoutIds(text: string): string {
  return text.replace(/"(?:cluster_id|member_id|raft_term)":"\d+",?/g, "").replaceAll(",}", "}");
}
