exports.default = async () => console.log("CHECK tick");
exports.config = { name: "tick", schedule: "* * * * * *" };
