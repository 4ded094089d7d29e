import { H2_CODE, type H2Code } from "./frame-types.ts";

/** An internal error is never the peer's fault. */
type FaultCode = Exclude<H2Code, typeof H2_CODE.internalError>;

/**
 * A connection error (RFC 9113, section 5.4.1): the peer violated the protocol or a limit.
 * @internal
 */
export class ConnectionFault extends Error {
  override readonly name = "ConnectionFault";
  readonly code: FaultCode;

  constructor(code: FaultCode, message: string) {
    super(message);
    this.code = code;
  }
}

export function protocolFault(message: string): ConnectionFault {
  return new ConnectionFault(H2_CODE.protocolError, message);
}

export function sizeFault(frame: string): ConnectionFault {
  return new ConnectionFault(H2_CODE.frameSizeError, `invalid ${frame} frame size`);
}

/** Returns the error for a peer that exceeded a flow-control window or made one overflow. */
export function windowFault(): ConnectionFault {
  return new ConnectionFault(H2_CODE.flowControlError, "flow-control window exceeded");
}
