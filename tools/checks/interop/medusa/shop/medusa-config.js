const { defineConfig } = require("@medusajs/framework/utils");

const { DATABASE_URL: databaseUrl, REDIS_URL: redisUrl } = process.env;
const locks = { resolve: "@medusajs/medusa/locking-postgres", id: "postgres", is_default: true };

module.exports = defineConfig({
  admin: { disable: true },
  projectConfig: {
    databaseUrl,
    redisUrl,
    http: { jwtSecret: "only for this check", cookieSecret: "only for this check" },
  },
  modules: [
    { resolve: "@medusajs/medusa/cache-redis", options: { redisUrl } },
    { resolve: "@medusajs/medusa/event-bus-redis", options: { redisUrl } },
    { resolve: "@medusajs/medusa/workflow-engine-redis", options: { redis: { redisUrl } } },
    // Medusa's Redis locks and its newer caching module are written in Lua.
    { resolve: "@medusajs/medusa/locking", options: { providers: [locks] } },
  ],
});
