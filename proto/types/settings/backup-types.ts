import type { ValueType } from './value-types.ts';

/* The values of the labels `shoal.backup.*`. */

/** A repository of restic. */
export interface Repository {
  readonly kind: 'folder' | 'rest' | 's3';
  /** As restic's `--repo` takes it, without a final slash. It contains no credentials, so messages may show it. */
  readonly location: string;
}

const LOCATION_CHARS_MAX = 1_024;

/** The other backends of restic run programs (sftp, rclone), or need other variables. */
export const REPOSITORY: ValueType<Repository> = {
  expected:
    'an absolute path, rest:https://HOST/PATH or s3:https://HOST/BUCKET/PATH, without user and password',
  parse(text) {
    if (text.length > LOCATION_CHARS_MAX || /\p{Cc}/u.test(text)) return undefined;
    const location = text.replace(/\/+$/, '');
    const kind = kindOf(location);
    return kind && { kind, location };
  },
};

function kindOf(location: string): Repository['kind'] | undefined {
  if (location.startsWith('/')) return /\/\.\.?(\/|$)/.test(location) ? undefined : 'folder';
  const [, scheme, address = ''] = /^(rest|s3):([^\s@?#\\]+)$/.exec(location) ?? [];
  if (scheme === 'rest') return httpUrlOf(address) && 'rest';
  // restic also takes s3:HOST/BUCKET and s3://HOST/BUCKET, and uses HTTPS for them.
  const url = httpUrlOf(/^https?:/.test(address) ? address : `https://${address.replace(/^\/\//, '')}`);
  return scheme === 's3' && /^\/[^/]/.test(url?.pathname ?? '') ? 's3' : undefined;
}

function httpUrlOf(text: string): URL | undefined {
  return (/^https?:\/\/[^/]/.test(text) && URL.parse(text)) || undefined;
}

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
