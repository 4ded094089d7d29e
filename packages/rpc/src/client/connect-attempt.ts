import type { Socket } from "node:net";
import type { Timer } from "@d-engine/core";
import { quietTimer } from "../http2/timers.js";
import { ClientConnection, type ClientConnectionListener } from "./client-connection.js";
import type { TlsContext } from "./client-tls.js";
import { dialSocket } from "./dial-socket.js";

/** Why there is no connection. */
export interface FailedAttempt {
  /** In the words of the system, or of TLS. */
  readonly reason: string;
  /** The other side has taken a connection, and then closed it or said nothing. */
  readonly wasTaken: boolean;
  /** It has merely taken too long. */
  readonly isLate: boolean;
}

export interface AttemptOptions {
  readonly address: string;
  readonly tls: TlsContext | undefined;
  readonly timeoutMs: number;
  /** Of the connection, when there is one. */
  readonly listener: Omit<ClientConnectionListener, "ready">;
  readonly succeeded: (connection: ClientConnection, plain: Socket) => void;
  readonly failed: (why: FailedAttempt) => void;
}

/** One attempt to reach a node, until it speaks HTTP/2: only then is it known that calls get through. */
export class ConnectAttempt {
  readonly #options: AttemptOptions;
  readonly #plain: Socket;
  readonly #timer: Timer;
  #connection: ClientConnection | undefined;
  #wasTaken = false;
  #isOver = false;

  constructor(options: AttemptOptions) {
    this.#options = options;
    const { socket, plain, readyEvent } = dialSocket(options.address, options.tls);
    this.#plain = plain;
    let reason = "the connection was closed";
    const note = (error: Error): void => {
      reason = error.message || String((error as NodeJS.ErrnoException).code ?? error.name);
    };
    // Over TLS both tell of the same error, and each ends the process if nobody listens.
    plain.on("error", note);
    if (socket !== plain) socket.on("error", note);
    plain.once("connect", () => {
      this.#wasTaken = true;
    });
    socket.once("close", () => this.#fail(reason));
    socket.once(readyEvent, () => this.#greet(socket));
    this.#timer = quietTimer(options.timeoutMs, () => this.#fail("no answer in time", true));
  }

  get wasTaken(): boolean {
    return this.#wasTaken;
  }

  /** Whether the process waits for it. */
  hold(isAwaited: boolean): void {
    if (isAwaited) this.#plain.ref();
    else this.#plain.unref();
  }

  abandon(): void {
    this.#isOver = true;
    this.#timer.cancel();
    this.#plain.destroy();
  }

  #greet(socket: Socket): void {
    if (this.#isOver) return;
    const { listener, succeeded } = this.#options;
    const connection = new ClientConnection(socket, {
      ...listener,
      ready: () => {
        if (this.#isOver) return;
        this.#isOver = true;
        this.#timer.cancel();
        succeeded(connection, this.#plain);
      },
      leaving: () => this.#told(() => listener.leaving()),
      hasRoom: () => this.#told(() => listener.hasRoom()),
      closed: () => this.#told(() => listener.closed()),
    });
    this.#connection = connection;
  }

  /** Of a connection that nobody has yet, nobody is told either. */
  #told(tell: () => void): void {
    if (this.#isOver) tell();
  }

  #fail(reason: string, isLate = false): void {
    if (this.#isOver) return;
    this.abandon();
    this.#connection?.destroy();
    this.#options.failed({ reason, wasTaken: this.#wasTaken, isLate });
  }
}
