export default {
  output: "standalone",
  // The engine loads its own files at runtime, so Next.js must not bundle it.
  serverExternalPackages: ["d-engine"],
};
