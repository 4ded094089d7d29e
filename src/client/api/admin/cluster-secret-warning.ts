/**
 * The warning for authentication without a cluster secret. `subject` is a phrase such as "node 3
 * has": a node knows only its own settings, so it cannot speak for the cluster.
 *
 * @internal
 */
export function noClusterSecretWarning(subject: string): string {
  return (
    `authentication is enabled, but ${subject} no cluster_secret, so a caller that poses as a member ` +
    "may still be able to read and change all data; set the same tls.cluster_secret " +
    '(D_ENGINE__TLS__CLUSTER_SECRET, for example from "openssl rand -hex 32") on all members and restart them'
  );
}

/**
 * The warning for a cluster in which no member has a secret.
 *
 * @internal
 */
export const NO_CLUSTER_SECRET_WARNING: string = noClusterSecretWarning("this cluster has");
