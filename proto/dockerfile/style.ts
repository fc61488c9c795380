/**
 * `classic`: all stages up to the target, one after the other, with an image for each instruction. `buildkit`: only the
 * stages that the target needs, independent ones at the same time, and the image history of BuildKit.
 */
export type BuildStyle = 'classic' | 'buildkit';
