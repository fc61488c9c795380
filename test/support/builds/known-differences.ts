import type { BuildCase } from './build-case.ts';

/** One fact about a build on which Shoal and the peer disagree. */
export interface Difference {
  /** `result`, the path of a file, or a field of the configuration. */
  readonly subject: string;
  readonly shoal: string;
  readonly peer: string;
}

/** Differences that are meant, by the words with which docs/builds.md lists them. */
export const KNOWN_DIFFERENCES: Readonly<
  Record<string, (difference: Difference, given: BuildCase) => boolean>
> = {
  'Folders that `--chmod` creates': ({ shoal, peer }, { dockerfile }) =>
    dockerfile.includes('--chmod') &&
    /^directory 2?755 /.test(shoal) &&
    shoal.replace(/ \d+/, '') === peer.replace(/ \d+/, ''),
  'Files that `--exclude` leaves out': ({ shoal, peer }, { dockerfile }) =>
    shoal === 'built' &&
    /--exclude|--parents/.test(dockerfile) &&
    /failed to stat .*not a directory/.test(peer),
  'A variable with a default': ({ shoal, peer }, { dockerfile }) =>
    shoal === 'built' && peer.endsWith('rules: UndefinedVar') && /\$\{\w+:?[-+]/.test(dockerfile),
  'Empty mount points': ({ shoal, peer }) =>
    /\/(dev|proc|sys) drwx/.test(peer) &&
    shoal === peer.replace(/(?<=\\n)[^\\ ]*\/(dev|proc|sys) drwxr-xr-x 0:0\\n/g, ''),
  '`mode` of a cache mount': ({ shoal, peer }, { dockerfile }) => {
    const masked = (text: string): string =>
      text.replaceAll('drwxrwxrwx', 'drwxr-xr-x').replaceAll('writable\\n', '');
    return /=cache\b/.test(dockerfile) && shoal.includes('drwxrwxrwx') && masked(shoal) === masked(peer);
  },
};
