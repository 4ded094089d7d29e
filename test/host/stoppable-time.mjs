// Replaces this process's clocks and timers with ones that can be stopped. The engine captures them
// when it loads, so import this module first. The date runs `DATE_BEHIND_MS` behind the real one.

let isStopped = false;
const stoppers = [];

const realDateMs = Date.now;
const behindMs = Number(process.env.DATE_BEHIND_MS);
Date.now = () => realDateMs() - behindMs;

for (const [owner, name] of [
  [performance, "now"],
  [Date, "now"],
  [process.hrtime, "bigint"],
]) {
  const read = owner[name].bind(owner);
  let stoppedAt;
  owner[name] = () => stoppedAt ?? read();
  stoppers.push(() => {
    stoppedAt = read();
  });
}

for (const name of ["setTimeout", "setInterval"]) {
  const start = globalThis[name];
  globalThis[name] = (callback, delayMs, ...args) =>
    start(() => {
      if (!isStopped || delayMs <= 0) callback(...args);
    }, delayMs);
}

/** Stops the clocks. From then on, only timers without a delay fire. */
export function stopTime() {
  isStopped = true;
  for (const stop of stoppers) stop();
}
