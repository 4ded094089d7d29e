const { redisClass } = require("d-engine/adapters/ioredis");
const { client } = require("../../engine.cjs");

module.exports = redisClass(client);
