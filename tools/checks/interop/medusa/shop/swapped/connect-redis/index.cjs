const { sessionStore } = require("d-engine/adapters/express-session");
const { client } = require("../../engine.cjs");

exports.RedisStore = function RedisStore() {
  return sessionStore(client);
};
