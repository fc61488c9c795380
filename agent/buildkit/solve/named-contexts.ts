import type { Platform } from '#proto/image/platform.ts';
import { parsePlatform, samePlatform } from '#proto/image/platform.ts';
import type { FrontendOptions } from './frontend.ts';
import { withPrefix } from './options.ts';

/** Returns the address of a context. One named `NAME::PLATFORM` takes precedence on that platform. */
export function contextNamed(name: string, platform: Platform, options: FrontendOptions): string | undefined {
  if (/^(scratch|context)$/i.test(name)) return undefined;
  const plain = (text: string): string =>
    text
      .replace(/^(index\.)?docker\.io\//, '')
      .replace(/^library\//, '')
      .replace(/:latest$/, '');
  const found = Object.entries(withPrefix(options, 'context:')).flatMap(([key, address]) => {
    const [known = '', only] = key.split('::');
    return plain(known) === plain(name) ? { address, only } : [];
  });
  const exact = found.find(({ only }) => only !== undefined && samePlatform(parsePlatform(only), platform));
  return (exact ?? found.find(({ only }) => only === undefined))?.address;
}
