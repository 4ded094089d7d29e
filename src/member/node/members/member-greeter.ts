import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import { type InstanceDirectory, refusePeer } from "./handshake.ts";
import {
  decodeGreeting,
  encodeGreetRequest,
  type Greet,
  type Greeting,
  type Introduction,
} from "./introduction.ts";
import type { PeerProof } from "./peer-proof.ts";

export interface MemberGreeterSetup {
  readonly identity: NodeIdentity;
  /** Returns this node's side of the handshake. */
  readonly introduction: () => Introduction;
  readonly directory: InstanceDirectory;
  readonly greet: Greet;
  readonly secret?: PeerProof | undefined;
}

/** Sends a handshake. Resolves to the response, unless it did not come from another member. */
export async function greetMember(
  { greet, secret, identity, introduction, directory }: MemberGreeterSetup,
  address: string,
): Promise<Greeting | undefined> {
  const headers = secret?.sign({}, identity) ?? {};
  const heard = await greet(address, encodeGreetRequest(introduction()), headers);
  if (typeof heard === "string") return undefined;
  const greeting = decodeGreeting(heard.body);
  if (greeting === undefined) return undefined;
  const { from } = greeting;
  const refusal = secret?.refuse(heard.headers, from) ?? refusePeer(identity, from, directory);
  return refusal === undefined ? greeting : undefined;
}
