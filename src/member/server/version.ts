/** The version of d-engine. A test checks it against package.json. */
export const VERSION = "0.7.0";
