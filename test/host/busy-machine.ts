/** Whether a log line reports a slow event loop, which any node can do on a busy machine. */
export function reportsSlowLoop(line: string): boolean {
  return /an event-loop iteration took|the event loop was blocked/.test(line);
}
