import { expect, it } from "vitest";
import { whyNoConnection } from "./no-connection.ts";

const told = (reason: string) =>
  `No connection established. Last error: ${reason}. Resolution note: `;

it.each([
  {
    name: "the connection is refused",
    known: { hasFailed: true, wasTaken: false, details: told("Error: connect ECONNREFUSED ::1:1") },
    says: /refused; nothing is listening there$/,
  },
  {
    name: "the node has too many connections",
    known: { hasFailed: true, wasTaken: true, details: told("Failed to connect (2026-01-01)") },
    says: /closed immediately; .* connectionsPerAddressMax/,
  },
  {
    name: "the connect times out",
    known: { hasFailed: false, wasTaken: false, details: "" },
    says: /timed out; .* firewall/,
  },
  {
    name: "the node accepts the connection but stays silent",
    known: { hasFailed: false, wasTaken: true, details: "" },
    says: /the handshake timed out; the node is busy/,
  },
  {
    name: "a previously reachable host becomes unreachable",
    known: { hasFailed: true, wasTaken: true, details: told("connect EHOSTUNREACH 10.0.0.1:1") },
    says: /^connect EHOSTUNREACH 10\.0\.0\.1:1; is a node running there\?$/,
  },
  {
    name: "the cause is unknown",
    known: { hasFailed: true, wasTaken: false, details: told("null") },
    says: /^is a node running there\?$/,
  },
])("explains the failure when $name", ({ known, says }) => {
  expect(whyNoConnection(known)).toMatch(says);
});
