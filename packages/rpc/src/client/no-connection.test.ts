import { expect, it } from "vitest";
import { whyNoConnection } from "./no-connection.js";

const told = (reason: string) =>
  `No connection established. Last error: ${reason}. Resolution note: `;

it.each([
  {
    name: "nothing listens",
    known: { hasFailed: true, wasTaken: false, details: told("Error: connect ECONNREFUSED ::1:1") },
    says: /refused, so nothing listens there$/,
  },
  {
    name: "the node has too many connections",
    known: { hasFailed: true, wasTaken: true, details: told("Failed to connect (2026-01-01)") },
    says: /closed at once; .* connectionsPerAddressMax/,
  },
  {
    name: "nobody answers",
    known: { hasFailed: false, wasTaken: false, details: "" },
    says: /no answer in time; .* firewall/,
  },
  {
    name: "the node takes connections and does no more",
    known: { hasFailed: false, wasTaken: true, details: "" },
    says: /nothing was answered in time; the node is busy/,
  },
  {
    name: "the way is gone over which there was a connection",
    known: { hasFailed: true, wasTaken: true, details: told("connect EHOSTUNREACH 10.0.0.1:1") },
    says: /^connect EHOSTUNREACH 10\.0\.0\.1:1; is a node running there\?$/,
  },
  {
    name: "nothing is known",
    known: { hasFailed: true, wasTaken: false, details: told("null") },
    says: /^is a node running there\?$/,
  },
])("says what is known when $name", ({ known, says }) => {
  expect(whyNoConnection(known)).toMatch(says);
});
