import type { CallHeaders, ReceivedHeaders } from "@d-engine/rpc";

/** The part of an identity that a proof stands for; a node that joins knows no more of itself. */
export interface Proven {
  readonly nodeId: number;
  readonly instanceId: string;
}

/** How members show each other that they know what only members know. */
export interface PeerProof {
  /** What `who` says of itself, and the proof. */
  sign(headers: CallHeaders, who: Proven): CallHeaders;
  /** Why whoever says to be `who` is not believed; `undefined` when it is. */
  refuse(headers: ReceivedHeaders, who: Proven): string | undefined;
}
