/** The known facts about a failed connection. */
export interface MissingConnection {
  /** True if an attempt has failed, false if one is still pending. */
  readonly hasFailed: boolean;
  /** True if the peer accepted the TCP connection of the last failed or pending attempt. */
  readonly wasTaken: boolean;
  /** The gRPC status message of the call that could not connect. */
  readonly details: string;
  /** True if the client uses TLS. */
  readonly hasTls?: boolean;
}

/** Returns a short diagnosis and hint to append to an error message. */
export function whyNoConnection(missing: MissingConnection): string {
  const { hasFailed, wasTaken, details, hasTls } = missing;
  if (!hasFailed) {
    return wasTaken
      ? "the connection was accepted, but the handshake timed out; the node is busy"
      : "timed out; the node is busy, or a firewall is blocking the connection";
  }
  const reason = lastError(details);
  if (/ECONNREFUSED/.test(reason)) return "connection refused; nothing is listening there";
  const neverGotThere = /^(?:connect|getaddrinfo) /.test(reason);
  if (wasTaken && !neverGotThere) {
    const tls = hasTls ? "" : "if the node uses TLS, set tls (--ca or --tls); otherwise ";
    return (
      `the connection was accepted and closed immediately; ${tls}the node is at its ` +
      "connection limit (connectionsMax, connectionsPerAddressMax), or is not d-engine"
    );
  }
  return reason === "" ? "is a node running there?" : `${reason}; is a node running there?`;
}

/** Extracts the cause from a gRPC connect error as one line, or returns an empty string. */
export function lastError(details: string): string {
  const found = /Last error: (?:Error: )?(.*?)(?:\. Resolution note:.*)?$/s.exec(details)?.[1];
  if (found === undefined || found === "null") return "";
  return found.replaceAll(/\s+/g, " ").trim();
}
