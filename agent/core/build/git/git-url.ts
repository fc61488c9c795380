/** A Git repository, and a version and folder in it. */
export interface GitSource {
  /** Address without the part after `#`. */
  readonly remote: string;
  /** Branch, tag, commit or complete reference name; empty for the default branch. */
  readonly ref: string;
  /** Folder in the repository; empty for all of it. */
  readonly folder: string;
}

const TRANSPORT = /^(git|ssh):\/\/[^/]+\/./;
const WEB = /^https?:\/\/[^/]+\/.*\.git\/?$/;
/** `user@host:path`, the short form of an ssh:// address. */
const SHORT = /^\w[\w.-]*@[\w.-]+:(?!\/\/)./;
/** Addresses that `docker build` accepts without `https://`. */
const HOSTED = /^github\.com\/[^/]+\/./;

/**
 * Parses an address such as `https://host/repo.git#ref:folder`. Undefined if it is not a Git repository: web addresses
 * must end in `.git`. With `isContext`, also accepts `github.com/…`, which ADD would treat as a local path. Throws an
 * Error for an invalid reference or folder. Pure.
 */
export function parseGitUrl(text: string, isContext = false): GitSource | undefined {
  const at = text.indexOf('#');
  const address = at < 0 ? text : text.slice(0, at);
  const isHosted = isContext && HOSTED.test(address);
  if (!isHosted && ![TRANSPORT, WEB, SHORT].some((form) => form.test(address))) return undefined;
  return gitSourceOf(isHosted ? `https://${address}` : address, at < 0 ? '' : text.slice(at + 1));
}

/** Returns the source for a repository and `ref:folder`. Throws an Error if one of them is invalid. Pure. */
export function gitSourceOf(remote: string, version: string): GitSource {
  if (![TRANSPORT, /^https?:\/\/[^/]+\/./, SHORT].some((form) => form.test(remote)))
    throw new Error(`invalid address of a Git repository: ${JSON.stringify(remote)}`);
  const [ref = '', folder = ''] = version.split(/:(.*)/s);
  if (!/^[\w./@{}+=,%][\w./@{}+=,%-]*$|^$/.test(ref) || ref.includes('..'))
    throw new Error(`invalid Git reference ${JSON.stringify(ref)}`);
  if (folder.split('/').includes('..') || folder.includes('\0'))
    throw new Error(`invalid folder of a Git repository: ${JSON.stringify(folder)}`);
  return { remote, ref, folder: folder.replace(/^\/+|\/+$/g, '') };
}

/** Returns the address without user name and password, for messages. */
export function withoutCredentials(remote: string): string {
  return remote.replace(/^(\w+:\/\/)[^/@]*@/, '$1');
}
