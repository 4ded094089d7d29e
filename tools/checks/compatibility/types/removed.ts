import { versionsBefore } from "../releases.mjs";
import type { Finding } from "./finding.ts";

/** An exported name that was changed or removed although programs may use it. */
export interface Removal {
  /** The import specifier, such as `@d-engine/client`. */
  readonly from: string;
  /** The name as the failing test reports it: `Lease` or `Lease.revoke`. */
  readonly name: string;
  /** The version that changed it. Programs of this and later releases get no exemption. */
  readonly changedIn: string;
  /** Why the change justified breaking programs. The changelog tells users what to do. */
  readonly reason: string;
}

/** All deliberate breaking changes to released types. */
export const REMOVED: readonly Removal[] = [
  {
    from: "@d-engine/codec",
    name: "KvCommand",
    changedIn: "0.2.0",
    reason: "a put with a lease now decodes as an ordinary put; encoders still accept leasePut",
  },
  {
    from: "@d-engine/codec",
    name: "TxnOperation",
    changedIn: "0.2.0",
    reason: "a put with a lease in a transaction now decodes as an ordinary put",
  },
  {
    from: "@d-engine/simulator",
    name: "Fault",
    changedIn: "0.2.0",
    reason: "plans have new kinds of faults, which an exhaustive switch must handle",
  },
  {
    from: "@d-engine/codec",
    name: "Compare.target",
    changedIn: "0.3.0",
    reason:
      "a comparison can now count the keys of a range, which an exhaustive switch must handle",
  },
  {
    from: "@d-engine/node",
    name: "readSystemRecord",
    changedIn: "0.3.0",
    reason: "snapshots can now hold reserved member IDs, which an exhaustive switch must handle",
  },
  ...["KvCommand", "WriteCommand"].map((name) => ({
    from: "@d-engine/codec",
    name,
    changedIn: "0.6.0",
    reason: "the log has a new kind of command, which an exhaustive switch must handle",
  })),
];

/** Returns the unlisted findings, plus the listed removals that match no finding. */
export function findUnintended(
  findings: readonly Finding[],
  removed: readonly Removal[],
): Finding[] {
  const isSame = ({ from, name, changedIn }: Removal, finding: Finding) =>
    from === finding.from &&
    name === finding.name &&
    versionsBefore(changedIn).includes(finding.version ?? "");
  const unintended = findings.filter((finding) => !removed.some((entry) => isSame(entry, finding)));
  const idle = removed.filter((entry) => !findings.some((finding) => isSame(entry, finding)));
  const problem = "is listed in removed.ts but has not changed";
  return [...unintended, ...idle.map(({ from, name }) => ({ from, name, problem }))];
}
