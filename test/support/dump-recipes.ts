import assert from 'node:assert';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { REPO } from '../run/files.ts';

const PAGES = ['docs/guides/backups.md', 'docs/guides/dumps.md'];

export type DumpServer = 'postgres' | 'mariadb' | 'mongo';

export interface DumpRecipe {
  readonly service: {
    readonly environment: object;
    readonly healthcheck: object;
    readonly volumes: readonly string[];
  };
  readonly labels: Readonly<Record<string, string>>;
}

/** The commands for PostgreSQL in the manual of 0.5.0. */
export const FORMER_COMMANDS = {
  'shoal.backup.command': 'pg_dumpall -U postgres | gzip >/var/lib/postgresql/data/dump.gz',
  'shoal.backup.restore-command': 'zcat /var/lib/postgresql/data/dump.gz | psql -U postgres',
} as const;

/** Reads a recipe from the manual. The gallery has MongoDB 5, whose shell has another name. */
export function dumpRecipeOf(server: DumpServer): DumpRecipe {
  const pages = PAGES.map((page) => readFileSync(join(REPO, page), 'utf8')).join('');
  const block = pages
    .match(/(?<=^```yaml\n).*?(?=^```)/gms)
    ?.find((text) => text.includes(`image: ${server}:`) && text.includes('restore-command'));
  assert(block, `the manual has a recipe for ${server}`);
  const { services, volumes } = parse(block.replaceAll('mongosh', 'mongo'));
  return { service: services.db, labels: volumes.data.labels };
}
