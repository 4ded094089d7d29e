import { decodeRequest } from "../../member/node/streams/decode-request.ts";
import type { ServeUnary } from "../../member/node/streams/served-call.ts";
import {
  CampaignRequestSchema,
  CampaignResponseSchema,
  KV,
  type LeaderKey,
  LeaderRequestSchema,
  LeaderResponseSchema,
  ProclaimRequestSchema,
  ProclaimResponseSchema,
  ResignRequestSchema,
  ResignResponseSchema,
} from "../../wire/proto/etcd.ts";
import { create, toBinary } from "../../wire/proto/index.ts";
import { unknown } from "../errors.ts";
import { createdAt, Queue, type QueueSetup } from "../lock/queue.ts";
import type { OnBehalf } from "../own-calls.ts";

/** Responds once the caller is the leader, that is, first in the queue. */
export function serveCampaign(setup: QueueSetup): ServeUnary {
  return async (bytes, call) => {
    const { name, lease: given, value } = decodeRequest(CampaignRequestSchema, bytes);
    const queue = new Queue(setup, name, call);
    const place = await queue.enter(given, value);
    const { key, revision: rev, lease, previous, header } = place;
    await queue.holding(place, async () => {
      const isOther = previous !== undefined && Buffer.compare(previous.value, value) !== 0;
      if (isOther) await proclaim(setup, { key, rev, lease }, value, call);
      await queue.waitForTurn(place);
    });
    const answer = create(CampaignResponseSchema, {
      leader: { name, key, rev, lease },
      ...(header && { header }),
    });
    return { body: toBinary(CampaignResponseSchema, answer) };
  };
}

export function serveProclaim(setup: QueueSetup): ServeUnary {
  return async (bytes, call) => {
    const { leader, value } = decodeRequest(ProclaimRequestSchema, bytes);
    const header = await proclaim(setup, given(leader), value, call);
    const answer = create(ProclaimResponseSchema, { ...(header && { header }) });
    return { body: toBinary(ProclaimResponseSchema, answer) };
  };
}

/** Resigning is a silent no-op if the caller is no longer the leader. */
export function serveResign(setup: QueueSetup): ServeUnary {
  return async (bytes, call) => {
    const { key, rev: revision } = given(decodeRequest(ResignRequestSchema, bytes).leader);
    const header = await new Queue(setup, noName, call).leave({ key, revision });
    const answer = create(ResignResponseSchema, { ...(header && { header }) });
    return { body: toBinary(ResignResponseSchema, answer) };
  };
}

export function serveLeader(setup: QueueSetup): ServeUnary {
  return async (bytes, call) => {
    const { name } = decodeRequest(LeaderRequestSchema, bytes);
    const { first, header } = await new Queue(setup, name, call).first();
    if (first === undefined) throw unknown("election: no leader");
    const answer = create(LeaderResponseSchema, { kv: first, ...(header && { header }) });
    return { body: toBinary(LeaderResponseSchema, answer) };
  };
}

/** @throws StatusError if the caller's leader key no longer exists */
async function proclaim(
  { ask }: QueueSetup,
  { key, rev, lease }: Pick<LeaderKey, "key" | "rev" | "lease">,
  value: Uint8Array,
  call: OnBehalf,
) {
  const { succeeded, header } = await ask(
    KV.method.txn,
    {
      compare: [createdAt(key, rev)],
      success: [{ request: { case: "requestPut", value: { key, value, lease } } }],
    },
    call,
  );
  if (!succeeded) throw unknown("election: not leader");
  return header;
}

function given(leader: LeaderKey | undefined): LeaderKey {
  if (leader === undefined) throw unknown('"leader" field must be provided');
  return leader;
}

const noName = new Uint8Array(0);
