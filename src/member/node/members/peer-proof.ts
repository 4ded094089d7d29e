import type { CallHeaders, ReceivedHeaders } from "../../../wire/rpc/call-types.ts";

/** The identity fields that a cluster-secret proof covers. A joining node knows only these. */
export interface Proven {
  readonly nodeId: number;
  readonly instanceId: string;
}

/** Lets members prove to each other that they know the cluster secret. */
export interface PeerProof {
  /** Returns `headers` with a proof for `who` added. */
  sign(headers: CallHeaders, who: Proven): CallHeaders;
  /** Returns why the proof for `who` is invalid, or `undefined` if it is valid. */
  refuse(headers: ReceivedHeaders, who: Proven): string | undefined;
}
