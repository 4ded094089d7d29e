/** Returns Node.js options that preload one of this tool's scripts with the given parameters. */
export function preload(script: URL, parameters: Readonly<Record<string, number>>): string[] {
  const url = new URL(script);
  for (const [name, value] of Object.entries(parameters)) url.searchParams.set(name, String(value));
  return ["--import", url.href];
}
