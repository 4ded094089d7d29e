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
 * not. Leaves out the fields that a group lacks.
 */
export function growthsOf<Sample extends object>(
  owner: string,
  limits: Limits<Sample>,
  [early, late]: readonly [readonly Sample[], readonly Sample[]],
  operations: number,
): Growth[] {
  return (Object.entries(limits) as [keyof Sample & string, number][]).flatMap(([field, limit]) => {
    const lowest = (samples: readonly Sample[]) =>
      Math.min(...samples.flatMap((sample) => (sample[field] as number | undefined) ?? []));
    const grown = lowest(late) - lowest(early);
    return Number.isFinite(grown) ? { what: `${field} of ${owner}`, grown, limit, operations } : [];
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
