/** What was ended for taking too much, and is counted. */
export interface PortMetrics {
  /** Connections that did not get to speak HTTP/2 in time. */
  handshakes: number;
  /** Connections that asked too often whether the node is there. */
  pingFloods: number;
  /** Calls whose request did not come to its end in time. */
  slowRequests: number;
  /** Connections that sent more behind their requests than was to be read. */
  unreadRequests?: number;
  /** Calls whose answer was not taken. */
  slowReaders: number;
  /** Answers dropped because too many were unread on their connection. */
  unreadAnswers: number;
  /** Calls ended because their callers read nothing while too much waited for all of them. */
  stillReaders?: number;
  /** Bytes of answers that wait for their readers now. */
  unreadBytes?: () => number;
  /** How often a connection waited for another turn of the event loop before more of its requests were read. */
  requestWaits?: number;
  /** Watches turned away at `watchesPerConnectionMax`. */
  watchesRefused: number;
  /** Connections closed by an unexpected exception. */
  connectionErrors: number;
  /** Connections closed for a flood of resets, pings, streams or other frames. */
  floods: number;
  tlsFailures: number;
  /** Calls ended because unfinished requests took too much memory. */
  requestsEvicted: number;
  /** Bytes of requests that are arriving or being served. */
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
