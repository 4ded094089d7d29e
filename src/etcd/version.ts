/**
 * The etcd version reported to clients, which use it to enable features. Digits and dots only,
 * because some clients parse each part as a number.
 */
export const ETCD_VERSION = "3.6.11";
export const STORAGE_VERSION = "3.6.0";
