/** Internals for this repository's packages, tests and tools. Applications must not use them. */

export {
  LOCAL_FLAG,
  LOCAL_FRAME,
  LOCAL_PREFACE,
  LocalFrameReader,
  LocalFrameWriter,
} from "./local-frames.js";
