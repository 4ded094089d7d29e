export const KIB = 1024;
export const MIB = 1024 * KIB;

/** How much a quantity has grown between two measurements. */
export interface Growth {
  readonly what: string;
  readonly grown: number;
  /** Allows for noise and for bounded caches. It is fixed, so a longer run finds a smaller leak. */
  readonly limit: number;
  /** The number of operations between the measurements. */
  readonly operations: number;
  /** Says what has grown, if that is known. */
  readonly hint?: string;
}

/** The most that each field of a sample may grow. */
export type Limits<Sample> = { readonly [Field in keyof Sample]?: number };

/**
 * Compares the lowest values of two groups of samples. A leak raises those, but a passing peak does
 * not. Descriptors also dip, when a fault closes connections, so their medians are compared. Leaves
 * out the fields that a group lacks.
 */
export function growthsOf<Sample extends object>(
  owner: string,
  limits: Limits<Sample>,
  [early, late]: readonly [readonly Sample[], readonly Sample[]],
  operations: number,
): Growth[] {
  return (Object.entries(limits) as [keyof Sample & string, number][]).flatMap(([field, limit]) => {
    const [before, after] = [early, late].map((samples) => {
      const values = samples.flatMap((sample) => (sample[field] as number | undefined) ?? []);
      return values.sort((a, b) => a - b)[field === "descriptors" ? values.length >> 1 : 0];
    });
    if (before === undefined || after === undefined) return [];
    return { what: `${field} of ${owner}`, grown: after - before, limit, operations };
  });
}

/** Describes each growth that exceeds its limit. */
export function leaksOf(growths: readonly Growth[]): string[] {
  return growths
    .filter(({ grown, limit }) => grown > limit)
    .map((growth) => [describeGrowth(growth), growth.hint ?? []].flat().join("; "));
}

export function describeGrowth({ what, grown, limit, operations }: Growth): string {
  const each = (total: number) => Number((total / operations).toPrecision(2));
  return `${what}: ${grown < 0 ? "" : "+"}${grown} in ${operations} operations, or ${each(grown)} each (limit ${each(limit)})`;
}
