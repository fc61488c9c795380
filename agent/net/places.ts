import { join } from 'node:path';

export function netnsDir({ execRoot }: { readonly execRoot: string }): string {
  return join(execRoot, 'netns');
}

export function recordsDir({ execRoot }: { readonly execRoot: string }): string {
  return join(execRoot, 'net');
}
