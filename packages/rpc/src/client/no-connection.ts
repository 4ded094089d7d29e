/** What is known of a connection that did not come about. */
export interface MissingConnection {
  /** An attempt has ended, as opposed to one that still waits. */
  readonly hasFailed: boolean;
  /** The other side has taken a connection; where no attempt has failed, this one. */
  readonly wasTaken: boolean;
  /** How the gRPC library ended a call, for want of a connection. */
  readonly details: string;
}

/** What that says of the node, and what to look at, in a part of a line. */
export function whyNoConnection({ hasFailed, wasTaken, details }: MissingConnection): string {
  if (!hasFailed) {
    return wasTaken
      ? "the connection was accepted but nothing was answered in time; the node is busy"
      : "no answer in time; the node is busy, or a firewall is in between";
  }
  const reason = lastError(details);
  if (/ECONNREFUSED/.test(reason)) return "the connection was refused, so nothing listens there";
  const neverGotThere = /^(?:connect|getaddrinfo) /.test(reason);
  if (wasTaken && !neverGotThere) {
    return (
      "the connection was accepted and closed at once; the node has as many as it allows (connectionsMax, " +
      "connectionsPerAddressMax), or what listens there expects TLS or is not d-engine"
    );
  }
  return reason === "" ? "is a node running there?" : `${reason}; is a node running there?`;
}

/** The reason that the gRPC library gives, in one line; empty: it gives none. */
export function lastError(details: string): string {
  const found = /Last error: (?:Error: )?(.*?)(?:\. Resolution note:.*)?$/s.exec(details)?.[1];
  if (found === undefined || found === "null") return "";
  return found.replaceAll(/\s+/g, " ").trim();
}
