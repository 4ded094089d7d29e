/** Returns an error like those of Node.js for a failed system call. */
export function systemError(code: string, syscall: string, path = ""): NodeJS.ErrnoException {
  return Object.assign(new Error(`${code}: ${syscall} '${path}'`), { code, syscall, path });
}

/** Wraps a module, so that a function which it lacks fails with its name instead of a `TypeError`. */
export function partial<Module extends object>(name: string, module: Module): Module {
  return new Proxy(module, {
    get: (target, member) =>
      member in target || typeof member === "symbol" || member.startsWith("__")
        ? Reflect.get(target, member)
        : function missing() {
            throw new Error(`the simulator lacks ${member} of ${name}`);
          },
  });
}
