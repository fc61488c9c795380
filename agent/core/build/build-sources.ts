import type { Platform } from '#proto/image/platform.ts';

/** Files of a named context: a folder, or the name of an image. */
export type NamedContext = { readonly folder: string } | NamedImage;

export interface NamedImage {
  readonly image: string;
  /** Ids of the images for each platform, if there are several. */
  readonly variants?: readonly string[];
}

/**
 * What a build gets from its client. Each function is called when an instruction needs it for the first time; the results are
 * kept until the build ends.
 */
export interface BuildSources {
  /**
   * Returns a folder with the files of the build context, without those that `.dockerignore` excludes. `paths` are the
   * patterns that instructions copy; undefined for all files.
   */
  context(paths: readonly string[] | undefined): Promise<string>;
  /** Returns the context that `--build-context NAME=…` defines; undefined if there is none. */
  namedContext(name: string, platform: Platform): Promise<NamedContext | undefined>;
  /** Tells without fetching it whether there is such a context. If this is absent, no context replaces a stage. */
  hasNamedContext?(name: string, platform: Platform): boolean;
  /** Returns the secret with this id; undefined if the client has none. */
  secret(id: string): Promise<Uint8Array | undefined>;
  /** Returns the path of a socket that forwards to the client's SSH agent; undefined if it offers none. */
  sshAgent(id: string): Promise<string | undefined>;
}

/** The sources of a client that offers no named contexts, secrets or SSH agents. */
export const NO_SOURCES: Omit<BuildSources, 'context'> = {
  namedContext: () => Promise.resolve(undefined),
  secret: () => Promise.resolve(undefined),
  sshAgent: () => Promise.resolve(undefined),
};
