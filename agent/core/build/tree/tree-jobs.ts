import { readdirSync, rmdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { JobContext } from '../../image/jobs/job-context.ts';
import { type CopyPart, copyAsLayer, type LayerFolder } from './folder-copy.ts';
import { IgnorePatterns } from './ignore.ts';
import { copyFiles } from './tree-copy.ts';
import { type HashArgs, hashSources } from './tree-hash.ts';

export interface IgnoreArgs {
  readonly root: string;
  /** Content of the `.dockerignore` file. */
  readonly patterns: string;
}

export interface CopyPartArgs {
  readonly folder: LayerFolder;
  readonly part: CopyPart;
}

/** The jobs that worker threads run for the builder. */
export const treeJobs = {
  ignore({ root, patterns }: IgnoreArgs, context: JobContext): Promise<undefined> {
    removeIgnored(root, '', new IgnorePatterns(patterns), context);
    return Promise.resolve(undefined);
  },
  hash: (args: HashArgs, context: JobContext) => Promise.resolve(hashSources(args, context)),
  copy: copyFiles,
  copyPart: ({ folder, part }: CopyPartArgs, context: JobContext) => copyAsLayer(folder, part, context),
};

/** Removes the files that `.dockerignore` excludes. An excluded folder stays if it contains an exception. */
function removeIgnored(root: string, prefix: string, patterns: IgnorePatterns, context: JobContext): void {
  for (const entry of readdirSync(join(root, prefix), { withFileTypes: true })) {
    context.check();
    const path = prefix + entry.name;
    const isIgnored = patterns.matches(path);
    if (!entry.isDirectory()) {
      if (isIgnored) rmSync(join(root, path), { force: true });
      continue;
    }
    removeIgnored(root, `${path}/`, patterns, context);
    if (isIgnored && readdirSync(join(root, path)).length === 0) rmdirSync(join(root, path));
  }
}
