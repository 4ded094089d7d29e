import type { CoordinationClient } from "../coordination-client.js";

/** The lease is never renewed; only its ID is needed. */
const leaseMs = 1_000;

interface Claimant {
  readonly leaseId: Promise<number>;
  issued: number;
}

const ofClient = new WeakMap<CoordinationClient, Claimant>();

/**
 * Returns a cluster-wide unique ID, based on a lease ID because those are never reused. A random ID
 * would work too, but would make simulations nondeterministic. Costs one request per client.
 */
export async function newClaimant(client: CoordinationClient): Promise<string> {
  let claimant = ofClient.get(client);
  if (claimant === undefined) {
    const granted = client.grantLease(leaseMs, { keepAlive: false });
    claimant = { leaseId: granted.then(({ id }) => id), issued: 0 };
    ofClient.set(client, claimant);
  }
  try {
    const leaseId = await claimant.leaseId;
    claimant.issued += 1;
    return `${leaseId}-${claimant.issued}`;
  } catch (error) {
    if (ofClient.get(client) === claimant) ofClient.delete(client);
    throw error;
  }
}
