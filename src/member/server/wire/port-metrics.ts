/** Counters of the calls and connections that ran into a port's limits. */
export interface PortMetrics {
  /** Connections that did not complete their handshake in time. */
  handshakes: number;
  /** Connections closed for sending too many pings. */
  pingFloods: number;
  /** Calls whose request did not fully arrive in time. */
  slowRequests: number;
  /** Connections closed for sending more than the node was ready to read. */
  unreadRequests?: number;
  /** Calls whose client did not read the response in time. */
  slowReaders: number;
  /** Responses dropped because their connection had too much unread data. */
  unreadAnswers: number;
  /** Stalled calls aborted because there was too much unread data across all connections. */
  stillReaders?: number;
  /** Returns the bytes of responses that clients have not read yet. */
  unreadBytes?: () => number;
  /** Times that a connection's requests were deferred to a later event-loop iteration. */
  requestWaits?: number;
  /** Watches rejected by the `watchesPerConnectionMax` limit. */
  watchesRefused: number;
  /** Times that a connection reached `callsPerConnectionMax`. @internal */
  connectionsFull?: number;
  /** Calls rejected because open calls used too much memory. @internal */
  callsRefused?: number;
  /** Streams and waiting calls rejected by a limit on their number per node. @internal */
  streamsRefused?: number;
  /** Connections closed by an unexpected exception. */
  connectionErrors: number;
  /** Connections closed for a flood of resets, pings, streams or other frames. */
  floods: number;
  tlsFailures: number;
  /** Calls aborted because unfinished requests used too much memory. */
  requestsEvicted: number;
  /** Returns the bytes of requests being received or served. */
  requestBytes: () => number;
}

export function newPortMetrics(): PortMetrics {
  return {
    handshakes: 0,
    pingFloods: 0,
    slowRequests: 0,
    slowReaders: 0,
    unreadAnswers: 0,
    stillReaders: 0,
    unreadBytes: () => 0,
    watchesRefused: 0,
    connectionErrors: 0,
    floods: 0,
    tlsFailures: 0,
    requestsEvicted: 0,
    requestBytes: () => 0,
  };
}
