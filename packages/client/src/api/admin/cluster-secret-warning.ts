/**
 * The warning that nodes and the CLI print when auth is enabled without a cluster secret.
 *
 * @internal
 */
export const NO_CLUSTER_SECRET_WARNING: string =
  "authentication is enabled, but this cluster has no cluster_secret, so a caller that poses as a member " +
  "may still be able to read and change all data; set the same tls.cluster_secret " +
  '(D_ENGINE__TLS__CLUSTER_SECRET, for example from "openssl rand -hex 32") on all members and restart them';
