const { setDefaultBackendFactory } = require("bullmq");
const { SharedEngine } = require("d-engine");
const { bullmqBackend } = require("d-engine/adapters/bullmq");

exports.starting = SharedEngine.start(process.env.DATA_DIR);
exports.client = exports.starting.then((engine) => engine.client());
setDefaultBackendFactory(bullmqBackend(exports.client));
