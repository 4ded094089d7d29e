// @group interop
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { Auth } from "../../src/wire/proto/etcd.ts";
import { userSteps } from "./auth-requests.ts";
import { Bed, type CallResult } from "./bed.ts";
import { comparable, plain } from "./comparable.ts";
import { EtcdProcess, hasReference } from "./etcd-process.ts";
import { stepOf } from "./requests.ts";

/** Sends the same requests, as the same users, to etcd and to d-engine. */
it.runIf(hasReference)(
  "grants users the same access as etcd does (needs npm run etcd-reference)",
  async () => {
    const numRuns = Number(process.env.STEPS ?? 300);
    await using etcd = await EtcdProcess.startReference();
    const ours = await Bed.start();
    const tokens = new Map<string, { readonly theirs: string; readonly own: string }>();
    const { userAdd, userGrantRole, authEnable, authenticate } = Auth.method;
    const first = [
      stepOf(userAdd, { name: "root", password: "one" }),
      stepOf(userGrantRole, { user: "root", role: "root" }),
      stepOf(authEnable, {}),
      stepOf(authenticate, { name: "root", password: "one" }),
    ].map((step) => ({ user: undefined, at: () => step }));
    for (const [at, one] of [...first, ...(await fc.sample(userSteps, { numRuns }))].entries()) {
      const { name, request, ask } = one.at(BigInt(Math.max(1, ours.running.store.revision)));
      const token = tokens.get(one.user ?? "");
      // etcd accepts an empty transaction from any caller.
      if (token === undefined && name === "Txn") continue;
      const theirs = await ask(etcd.as(token?.theirs));
      const own = await ask(ours.as(token?.own));
      const where = `step ${at}, ${one.user}: ${name} ${JSON.stringify(plain(request))}`;
      expect(shown(name, own, request), where).toEqual(shown(name, theirs, request));
      const [given, givenHere] = [tokenIn(theirs), tokenIn(own)];
      if (given === undefined || givenHere === undefined) continue;
      tokens.set((request as { name: string }).name, { theirs: given, own: givenHere });
    }
  },
);

function tokenIn(told: CallResult<never>): string | undefined {
  return "answer" in told ? (told.answer as { token?: string }).token : undefined;
}

const ofOneServer: ReadonlySet<string> = new Set([
  ...["Status", "MemberList", "LeaseTimeToLive", "Authenticate", "Defragment", "Hash", "HashKV"],
]);

/**
 * Normalizes a response for comparison. Server-specific and time-dependent responses are reduced to
 * success or failure.
 */
function shown(name: string, told: CallResult<never>, request: unknown): unknown {
  if (ofOneServer.has(name) && "answer" in told) return "an answer";
  const { answer, ...refused } = comparable(told, request) as { answer?: Record<string, unknown> };
  if (answer === undefined && "status" in told) return refused;
  const { authRevision: _, perm, ...rest } = (answer ?? comparable(told, request)) as Answer;
  return perm === undefined
    ? rest
    : { ...rest, perm: perm.map((one) => JSON.stringify(one)).sort() };
}

interface Answer {
  readonly authRevision?: unknown;
  readonly perm?: readonly unknown[];
}
