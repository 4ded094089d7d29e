/** Options for `createAdapter`. */
export interface SocketAdapterOptions {
  /**
   * The start of each channel's name, which the namespace follows. Servers with the same prefix act as one.
   * @defaultValue "socket.io"
   */
  readonly prefix?: string;
  /**
   * Called with a namespace's name if this process may have lost messages from the others, as after a
   * takeover. Later messages arrive, so this is the time to let the local sockets reload their state.
   */
  readonly onMissed?: (namespace: string) => void;
  /**
   * Called if a message may not have reached the other processes, or if this process cannot receive. The
   * adapter keeps trying, and still serves the local sockets.
   * @defaultValue a process warning for the first error of a series
   */
  readonly onError?: (error: unknown) => void;
  /**
   * Milliseconds between the messages with which a process shows that it is alive.
   * @defaultValue 5000
   */
  readonly heartbeatInterval?: number;
  /**
   * Milliseconds of silence after which `fetchSockets` and acknowledgements stop waiting for a process.
   * @defaultValue 10000
   */
  readonly heartbeatTimeout?: number;
}
