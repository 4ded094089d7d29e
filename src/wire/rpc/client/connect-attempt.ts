import type { Socket } from "node:net";
import type { Timer } from "../../../base/ports/clock.ts";
import { quietTimer } from "../http2/timers.ts";
import { ClientConnection, type ClientConnectionListener } from "./client-connection.ts";
import type { TlsContext } from "./client-tls.ts";
import { dialSocket } from "./dial-socket.ts";

/** Why a connection attempt failed. */
export interface FailedAttempt {
  /** The error message from the OS or TLS. */
  readonly reason: string;
  /** True if the peer accepted the TCP connection, but then closed it or stayed silent. */
  readonly wasTaken: boolean;
  /** True if the attempt timed out. */
  readonly isLate: boolean;
}

export interface AttemptOptions {
  readonly address: string;
  readonly tls: TlsContext | undefined;
  readonly timeoutMs: number;
  /** The listener for the resulting connection. */
  readonly listener: Omit<ClientConnectionListener, "ready">;
  readonly succeeded: (connection: ClientConnection, plain: Socket) => void;
  readonly failed: (why: FailedAttempt) => void;
}

/** One connection attempt. Only a completed HTTP/2 handshake proves that calls get through. */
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
    // With TLS, both sockets emit the same error, and an unhandled one would crash the process.
    plain.on("error", note);
    if (socket !== plain) socket.on("error", note);
    plain.once("connect", () => {
      this.#wasTaken = true;
    });
    socket.once("close", () => this.#fail(reason));
    socket.once(readyEvent, () => this.#handshake(socket));
    this.#timer = quietTimer(options.timeoutMs, () => this.#fail("no answer in time", true));
  }

  get wasTaken(): boolean {
    return this.#wasTaken;
  }

  /** Sets whether the attempt keeps the process alive. */
  hold(isAwaited: boolean): void {
    // A failed socket would answer each call with another listener for its `connect` event.
    if (this.#plain.destroyed) return;
    if (isAwaited) this.#plain.ref();
    else this.#plain.unref();
  }

  abandon(): void {
    this.#isOver = true;
    this.#timer.cancel();
    this.#plain.destroy();
  }

  #handshake(socket: Socket): void {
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
      leaving: () => this.#notify(() => listener.leaving()),
      hasRoom: () => this.#notify(() => listener.hasRoom()),
      closed: () => this.#notify(() => listener.closed()),
    });
    this.#connection = connection;
  }

  /** Suppresses connection events until the attempt has finished. */
  #notify(tell: () => void): void {
    if (this.#isOver) tell();
  }

  #fail(reason: string, isLate = false): void {
    if (this.#isOver) return;
    this.abandon();
    this.#connection?.destroy();
    this.#options.failed({ reason, wasTaken: this.#wasTaken, isLate });
  }
}
