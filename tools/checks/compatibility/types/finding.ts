/** Something that programs written against the release can no longer do. */
export interface Finding {
  /** The import specifier, such as `@d-engine/storage/testing`. */
  readonly from: string;
  /** The exported name, or a member of it: `Lease.revoke`. */
  readonly name: string;
  readonly problem: string;
  /** The release whose programs broke. */
  readonly version?: string;
}

/** Returns one line per name, showing its first problem. */
export function describeFindings(findings: readonly Finding[]): string[] {
  const lines = new Map<string, string[]>();
  for (const { from, name, problem, version } of findings) {
    const subject = `${from}${version === undefined ? "" : ` ${version}`}: ${name}`;
    lines.set(subject, [...(lines.get(subject) ?? []), problem]);
  }
  return [...lines].map(([subject, problems]) => {
    const others = new Set(problems).size - 1;
    return `${subject}: ${problems[0]}${others === 0 ? "" : ` (and ${others} more)`}`;
  });
}
