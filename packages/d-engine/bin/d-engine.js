#!/usr/bin/env node
// Lives outside the build output so that npm can link it before the first build.
import "#cli";
