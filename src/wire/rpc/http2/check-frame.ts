import { ConnectionFault, protocolFault, sizeFault } from "./connection-fault.ts";
import { FLAG, FRAME, H2_CODE, WINDOW_BYTES_MAX } from "./frame-types.ts";
import { withoutPadding } from "./padding.ts";

/** Maximum entries per SETTINGS frame. Each may affect every stream, and only six exist. */
const settingsMax = 32;

/**
 * Checks the rules of RFC 9113, section 6, that do not depend on the state of the connection.
 *
 * @throws ConnectionFault
 */
export function checkFrame(type: number, flags: number, id: number, payload: Buffer): void {
  switch (type) {
    case FRAME.headers:
      if ((id & 1) === 0) throw protocolFault(`HEADERS on stream ${id}`);
      if ((flags & FLAG.priority) === 0) return;
      // Throws unless the payload is long enough to hold the priority fields.
      withoutPadding(payload, flags, true);
      return checkPriority(id, payload, (flags & FLAG.padded) === 0 ? 0 : 1);
    case FRAME.priority:
      if (payload.length !== 5) throw sizeFault("PRIORITY");
      return checkPriority(id, payload, 0);
    case FRAME.rstStream:
      if (payload.length !== 4) throw sizeFault("RST_STREAM");
      return;
    case FRAME.settings:
      return checkSettings(flags, id, payload);
    case FRAME.ping:
      if (id !== 0) throw protocolFault("PING with a nonzero stream id");
      if (payload.length !== 8) throw sizeFault("PING");
      return;
    case FRAME.goaway:
      if (id !== 0) throw protocolFault("GOAWAY with a nonzero stream id");
      if (payload.length < 8) throw sizeFault("GOAWAY");
      return;
    case FRAME.windowUpdate:
      if (payload.length !== 4) throw sizeFault("WINDOW_UPDATE");
      if ((payload.readUInt32BE(0) & WINDOW_BYTES_MAX) === 0)
        throw protocolFault("WINDOW_UPDATE with an increment of 0");
      return;
    case FRAME.pushPromise:
      throw protocolFault("PUSH_PROMISE is not allowed");
    default:
      return;
  }
}

/** Priorities are ignored, but they must be well-formed. */
function checkPriority(id: number, payload: Buffer, at: number): void {
  if (id === 0) throw protocolFault("PRIORITY on stream 0");
  const dependency = payload.readUInt32BE(at) & 0x7fff_ffff;
  if (dependency === id) throw protocolFault(`stream ${id} depends on itself`);
}

function checkSettings(flags: number, id: number, { length }: Buffer): void {
  if (id !== 0) throw protocolFault("SETTINGS with a nonzero stream id");
  if ((flags & FLAG.ack) === 0 ? length % 6 !== 0 : length > 0) throw sizeFault("SETTINGS");
  if (length > 6 * settingsMax) {
    throw new ConnectionFault(H2_CODE.enhanceYourCalm, `more than ${settingsMax} settings`);
  }
}
