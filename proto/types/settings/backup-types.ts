import type { ValueType } from './value-types.ts';

/* The values of the labels `shoal.backup.*`. */

/** A repository of restic. */
export interface Repository {
  readonly kind: 'folder' | 'rest' | 's3' | 'sftp';
  /** As restic's `--repo` takes it, without a final slash. It contains no credentials, so messages may show it. */
  readonly location: string;
}

const LOCATION_CHARS_MAX = 1_024;

/** The other backends of restic run any program (rclone), or need other variables. */
export const REPOSITORY: ValueType<Repository> = {
  expected:
    'an absolute path, sftp:USER@HOST:PATH, sftp://USER@HOST:PORT/PATH, or rest:https://HOST/PATH or s3:https://HOST/BUCKET/PATH without user and password',
  parse(text) {
    if (text.length > LOCATION_CHARS_MAX || /\p{Cc}/u.test(text)) return undefined;
    const location = text.replace(/\/+$/, '');
    const kind = kindOf(location);
    return kind && { kind, location };
  },
};

/** User and host become arguments of ssh, so neither may begin like an option. */
const SFTP = /^sftp:(\w[\w.-]*@\w[\w.-]*:|\/\/\w[\w.-]*@(\w[\w.-]*|\[[\da-f:]+\])(:\d{1,5})?\/)[\w./~+=,-]+$/;

function kindOf(location: string): Repository['kind'] | undefined {
  if (location.startsWith('/')) return /\/\.\.?(\/|$)/.test(location) ? undefined : 'folder';
  if (SFTP.test(location)) return 'sftp';
  const [, scheme, address = ''] = /^(rest|s3):([^\s@?#\\]+)$/.exec(location) ?? [];
  if (scheme === 'rest') return httpUrlOf(address) && 'rest';
  // restic also takes s3:HOST/BUCKET and s3://HOST/BUCKET, and uses HTTPS for them.
  const url = httpUrlOf(/^https?:/.test(address) ? address : `https://${address.replace(/^\/\//, '')}`);
  return scheme === 's3' && /^\/[^/]/.test(url?.pathname ?? '') ? 's3' : undefined;
}

function httpUrlOf(text: string): URL | undefined {
  return (/^https?:\/\/[^/]/.test(text) && URL.parse(text)) || undefined;
}

/** `restic prune` needs two connections. */
export const CONNECTIONS: ValueType<number> = {
  expected: 'a whole number from 2 to 999',
  parse: (text) => (/^([2-9]|[1-9]\d{1,2})$/.test(text) ? Number(text) : undefined),
};

const PERIODS = ['last', 'hourly', 'daily', 'weekly', 'monthly', 'yearly'] as const;

/** The numbers for the options `--keep-…` of `restic forget`. Without any, all backups are kept. */
export type Retention = Readonly<Partial<Record<(typeof PERIODS)[number], number>>>;

export const RETENTION: ValueType<Retention> = {
  expected: `all, or numbers of backups such as last=3,daily=7, for the periods ${PERIODS.join(', ')}`,
  parse(text) {
    if (text === 'all') return {};
    const retention: Partial<Record<(typeof PERIODS)[number], number>> = {};
    for (const item of text.split(',')) {
      const [, name, count] = /^([a-z]+)=([1-9]\d{0,4})$/.exec(item.trim()) ?? [];
      const period = PERIODS.find((each) => each === name);
      if (period === undefined || period in retention) return undefined;
      retention[period] = Number(count);
    }
    return retention;
  },
};

const PATTERNS_MAX = 100;

/** Patterns as in .gitignore: one that begins with a slash is relative to the volume's top, any other matches at each depth. */
export const PATH_PATTERNS: ValueType<readonly string[]> = {
  expected: `1 to ${PATTERNS_MAX} paths in the volume separated by commas, such as /cache,*.tmp`,
  parse(text) {
    const patterns = text.split(',').map((item) => item.trim().replace(/\/+$/, ''));
    // A pattern that matches everything would make each backup an empty success.
    const isValid = (pattern: string): boolean => !/^[/*]*$|(^|\/)\.\.?(\/|$)|\p{Cc}/u.test(pattern);
    return patterns.length <= PATTERNS_MAX && patterns.every(isValid) ? patterns : undefined;
  },
};
