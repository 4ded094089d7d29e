/** The version of all d-engine packages. A test checks it against package.json. */
export const VERSION = "0.6.0";
