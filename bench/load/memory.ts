export interface Memory {
  readonly heapBytes: number;
  /** Off-heap memory. */
  readonly arrayBytes: number;
}

/** Returns this process's memory use after full garbage collection. Needs `--expose-gc`. */
export async function memoryInUse(): Promise<Memory> {
  const { gc } = globalThis;
  if (gc === undefined) throw new Error("measuring memory requires --expose-gc");
  // Off-heap memory is released one event-loop iteration after the collection.
  for (let turn = 0; turn < 3; turn++) {
    gc();
    await new Promise((resolve) => setImmediate(resolve));
  }
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return { heapBytes: heapUsed, arrayBytes: arrayBuffers };
}
