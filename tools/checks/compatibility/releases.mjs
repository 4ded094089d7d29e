/**
 * @typedef {object} ReleaseEntry
 * @property {string} version names the release's folder in `stored-data/released`
 * @property {string} commit a commit or tag of this repository
 * @property {{ log: number, directory: number, snapshot: number }} formats the format versions that it writes
 */

/**
 * Every release, oldest first. The data of each must open. Only the last one is built, and only its manual
 * is checked. docs/internals/releasing.md explains how to add one.
 *
 * @type {readonly ReleaseEntry[]}
 */
export const RELEASES = [
  { version: "0.1.0", commit: "d4c5d88", formats: { log: 1, directory: 1, snapshot: 1 } },
  { version: "0.2.0", commit: "e69d626a", formats: { log: 1, directory: 1, snapshot: 1 } },
  { version: "0.3.0", commit: "a630f305", formats: { log: 1, directory: 1, snapshot: 1 } },
  { version: "0.4.0", commit: "2ab8b308", formats: { log: 1, directory: 2, snapshot: 1 } },
  { version: "0.5.0", commit: "514066ae", formats: { log: 1, directory: 2, snapshot: 1 } },
  { version: "0.6.0", commit: "551d2bfa", formats: { log: 1, directory: 2, snapshot: 1 } },
];

/**
 * Commits that wrote a new data format before any release did. Their data must open in every later
 * version, but their API is not frozen. `version` names their folder in `stored-data/released`.
 *
 * @type {readonly Pick<ReleaseEntry, "version" | "commit" | "formats">[]}
 */
export const FORMAT_CHANGES = [
  { version: "format-2", commit: "35521845", formats: { log: 1, directory: 2, snapshot: 1 } },
  // Adds links to the history of format 2.
  { version: "format-2-links", commit: "7ff30285", formats: { log: 1, directory: 2, snapshot: 1 } },
];

/** The versions of all releases, oldest first. */
export const VERSIONS = RELEASES.map(({ version }) => version);

/**
 * The releases that came before `version`, oldest first: all of them if it is not released yet.
 * @param {string} version
 */
export function versionsBefore(version) {
  const index = VERSIONS.indexOf(version);
  return index === -1 ? VERSIONS : VERSIONS.slice(0, index);
}
