import { descriptors } from "@d-engine/platform/internal";

/**
 * Times every write to a log in this process during `run`. The log uses synchronous I/O flags, so a
 * completed write is durable.
 */
export async function timeWrites<T>(
  run: () => Promise<T>,
): Promise<{ readonly result: T; readonly millis: readonly number[] }> {
  const { write } = descriptors;
  const millis: number[] = [];
  descriptors.write = async (fd, source, position, priority) => {
    const beganMs = performance.now();
    const count = await write(fd, source, position, priority);
    if (priority === "log") millis.push(performance.now() - beganMs);
    return count;
  };
  try {
    return { result: await run(), millis };
  } finally {
    descriptors.write = write;
  }
}
