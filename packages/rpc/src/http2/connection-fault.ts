import { H2_CODE, type H2Code } from "./frame-types.js";

/** An internal error is never the peer's fault. */
type FaultCode = Exclude<H2Code, typeof H2_CODE.internalError>;

/**
 * The other end broke the protocol, or a bound: the whole connection ends.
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
  return new ConnectionFault(H2_CODE.frameSizeError, `${frame} of a wrong size`);
}

/** One end has sent more than it may, or lets the other send more than can be. */
export function windowFault(): ConnectionFault {
  return new ConnectionFault(H2_CODE.flowControlError, "the window of flow control is exceeded");
}
