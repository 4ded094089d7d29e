import type { Host } from "./host.ts";

/** Locates the nodes of a cluster. */
export interface NodeLocations {
  /** The node's advertised `host:port`. */
  addressOf(node: Host): string;
  /** The `host:port` that the node binds to. */
  listenAddressOf(node: Host): string;
  /** The prefix that makes a command run on this host. */
  commandPrefix(host: Host): readonly string[];
  /** Registers a process that was started on this host. */
  joined(host: Host, pid: number): void;
  left(pid: number): void;
}

/**
 * A breakable network between the processes of one machine. Every connection to a node passes
 * through it, attributed to a source and target host. Initially all hosts are connected.
 */
export interface Network extends NodeLocations {
  readonly kind: "proxy" | "namespaces";
  /** Silently blocks all traffic from `from` to `to`. */
  block(from: Host, to: Host): Promise<void>;
  /** Undoes `block`. Held-back traffic is delivered, unless its connection was cut. */
  unblock(from: Host, to: Host): Promise<void>;
  /** Whether `delay` is supported. */
  readonly canDelay: boolean;
  /** Delays all traffic from `from` to `to`. 0 removes the delay. */
  delay(from: Host, to: Host, milliseconds: number): void;
  /** Resets all connections between two hosts. */
  cut(one: Host, other: Host): Promise<void>;
  /** Returns how many times traffic has been held back by a block. */
  heldBack(): Promise<number>;
  close(): Promise<void>;
}
