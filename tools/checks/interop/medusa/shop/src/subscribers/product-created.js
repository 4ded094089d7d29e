exports.default = async ({ event }) => console.log(`CHECK created ${event.data.id}`);
exports.config = { event: "product.created" };
