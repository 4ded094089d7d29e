import { versionsBefore } from "../releases.mjs";
import type { Finding } from "./finding.js";

/** A name that was changed or taken back although programs may use it. */
export interface Removal {
  /** What users import from: `@d-engine/client`. */
  readonly from: string;
  /** As the failing test calls it: `Lease`, or `Lease.revoke`. */
  readonly name: string;
  /** The version that changed it. Programs of this and later releases get no exemption. */
  readonly changedIn: string;
  /** Why that was worth breaking programs. The changelog tells users what to do. */
  readonly reason: string;
}

/** All that is no longer as it was released. */
export const REMOVED: readonly Removal[] = [
  {
    from: "@d-engine/codec",
    name: "KvCommand",
    changedIn: "0.2.0",
    reason:
      "a put with a lease is decoded as a put like any other; encoders still take it as a leasePut",
  },
  {
    from: "@d-engine/codec",
    name: "TxnOperation",
    changedIn: "0.2.0",
    reason: "the same, in transactions",
  },
  {
    from: "@d-engine/simulator",
    name: "Fault",
    changedIn: "0.2.0",
    reason: "plans have new kinds of faults, which a program that handles each kind has to know",
  },
];

/** What was not meant to change, and entries of the list that hide nothing. */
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
  const problem = "is listed in removed.ts, but is as it was";
  return [...unintended, ...idle.map(({ from, name }) => ({ from, name, problem }))];
}
