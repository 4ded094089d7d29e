export default {
  // The engine loads files of its own, so Next.js must leave it out of the bundle.
  serverExternalPackages: ["d-engine"],
};
