import { CLUSTER_DOMAIN, imagePrefixOf } from './access/image-names.ts';
import { deriveId } from './ids.ts';

/* The names of previews, on which client, managers and nodes must agree. Stacks and addresses depend on them: they never change. */

export interface Preview {
  /** Any text, usually the name of a branch. */
  readonly name: string;
  /** The stack that the same files describe in production. */
  readonly of: string;
}

/** The key of a Compose file that lists the secrets in which a preview may have a value of production. */
export const SHARED_SECRETS_KEY = 'x-shoal-shared-secrets';

/** Leaves 30 characters for the names of services, secrets and configs, and for the further hosts of the preview. */
const STACK_CHARS_MAX = 32;
const LABEL_CHARS_MAX = 63;
const HASH_CHARS = 8;
const IMAGES = 'shoal-preview';

/** Returns a name such as `shop-feat-x`, which is also a label of DNS. */
export function previewStackOf({ name, of }: Preview): string {
  return fitted(`${of}-${name}`, STACK_CHARS_MAX);
}

/** Returns the host of a preview. Further hosts, which `part` tells apart, are on the same level, so that one wildcard covers all. */
export function previewHostOf(stack: string, domain: string, part?: string): string {
  const rest = part === undefined ? '' : `--${fitted(part, LABEL_CHARS_MAX - stack.length - 2)}`;
  return `${stack}${rest}.${domain}`;
}

/** Whether a host is one of `previewHostOf`, or the wildcard below one. */
export function isPreviewHost(host: string, stack: string, domain: string): boolean {
  const [label = '', ...above] = host.replace(/^\*\./, '').split('.');
  return above.join('.') === domain && (label === stack || label.startsWith(`${stack}--`));
}

/** Returns the start of the names of the secrets and configs that all previews of a stack share. No stack has a dot in its name. */
export function sharedPrefixOf({ of }: Preview): string {
  return `${of}.preview.`;
}

/** Whether a name begins with the `sharedPrefixOf` some stack. */
export function isSharedByPreviews(name: string): boolean {
  return /^[^.]+\.preview\./.test(name);
}

/** Returns the start of the names of a preview's images. `prefix` is that of the caller's images. */
export function previewImagePrefixOf(stack: string, prefix: string): string {
  // No project has a name with a dot, so no member may use an administrator's images.
  return `${prefix || imagePrefixOf('project.previews')}${IMAGES}/${stack}/`;
}

export function isPreviewImage(name: string): boolean {
  const [domain, , folder, ...rest] = name.split('/');
  return domain === CLUSTER_DOMAIN && folder === IMAGES && rest.length > 1;
}

/** Returns lowercase words with single hyphens between them. If that changes the text, a hash keeps it apart from similar ones. */
function fitted(text: string, charsMax: number): string {
  const words = (text.toLowerCase().match(/[a-z0-9]+/g) ?? []).join('-');
  if (words === text && text.length <= charsMax) return text;
  const start = words.slice(0, charsMax - HASH_CHARS - 1).replace(/-$/, '');
  return [start, deriveId(text).slice(-HASH_CHARS)].filter(Boolean).join('-');
}
