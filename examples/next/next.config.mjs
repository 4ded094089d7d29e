export default {
  output: "standalone",
  // The engine loads its own files at runtime, so Next.js must not bundle it.
  serverExternalPackages: ["d-engine"],
  // With pnpm, this keeps the link node_modules/d-engine, and so the command line, in the output.
  outputFileTracingIncludes: { "/*": ["./node_modules/d-engine/package.json"] },
};
