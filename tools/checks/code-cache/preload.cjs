require("./cached-modules.cjs").useCache();
