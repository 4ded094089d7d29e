/** Of all packages; a test compares it with their manifests. */
export const VERSION = "0.3.0";
