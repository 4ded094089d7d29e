import type { PeerIdentity } from "../../node/members/handshake.ts";
import type { PeerAdmission } from "../../node/members/peer-admission.ts";
import {
  type ServedCall,
  type ServedStream,
  type ServeStream,
  StatusError,
} from "../../node/streams/served-call.ts";

/** Serves a stream to members only, and ends it as soon as the caller is no longer admitted. */
export function memberStream(
  admission: PeerAdmission,
  serve: (call: ServedCall, member: PeerIdentity) => ServedStream,
): ServeStream {
  return (call) => {
    const admitted = admission.admitCaller(call.headers);
    if ("reason" in admitted) throw admission.refusal(admitted);
    const stream = serve(call, admitted.peer);
    const untrack = admission.guard?.track(admitted.peer, (reason) =>
      call.end(new StatusError("PERMISSION_DENIED", reason)),
    );
    return {
      received: stream.received.bind(stream),
      inputEnded: () => stream.inputEnded(),
      closed: () => {
        untrack?.();
        stream.closed();
      },
    };
  };
}
