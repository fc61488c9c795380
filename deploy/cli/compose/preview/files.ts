import { lstatSync, readdirSync, realpathSync, statSync } from 'node:fs';
import { isAbsolute, join, relative } from 'node:path';
import { decodeFileName, nameOf, pathOf } from '#proto/image/tar-entry.ts';
import type { Findings, Report } from '#proto/text/deployment-problems.ts';
import { isDesktopFile } from '#proto/types/volumes/folders.ts';
import type { FileFilter } from '../checkout/checkout.ts';
import type { ComposeFiles } from '../compose-files.ts';
import { projectPathOf } from '../folders/binds.ts';
import type { ComposeService } from '../model.ts';
import { type Project, servicesOf } from '../project.ts';
import { directoryOf, type LoadOpts, withAbsolutePaths } from '../project-files.ts';
import { shownPath } from '../secrets-and-configs.ts';
import { envFilePathsOf } from '../sops/decrypted.ts';

/* A preview gets only the files that Git tracks. The readers of folders leave the others out; this file checks single files. */

const NAMED_MAX = 3;

/** Returns the options of a preview without a .env that Git does not track. A file of `--env-file` was named for it. */
export function withTrackedVariables(given: LoadOpts, isTracked: FileFilter, { warn }: Report): LoadOpts {
  const opts = withAbsolutePaths(given);
  if (opts.envFiles?.length) return given;
  const path = join(directoryOf(opts), '.env');
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats?.isFile() && isTracked(nameOf(path), stats)) return { ...given, envFiles: [path] };
  if (stats?.isFile())
    warn(
      '',
      "a preview does not read ./.env, because Git does not track it: name a file with the preview's variables with --env-file",
    );
  return { ...given, envFiles: ['/dev/null'] };
}

/** Refuses the single files that Git does not track, and says what the preview's folders lack. */
export async function checkTrackedFiles(
  project: Project,
  files: ComposeFiles,
  isTracked: FileFilter,
  findings: Findings,
): Promise<void> {
  for (const [name, { file: path }] of Object.entries(project.model.configs ?? {}))
    if (path !== undefined)
      checkPath(project, { key: `configs.${name}`, path, isTracked }, findings.reportFor());
  const written = await files.withEnvFiles();
  for (const [name, service] of servicesOf(project.model)) {
    const envFiles = await envFilePathsOf(written, name, files);
    const paths = { ...pathsOf(project, name, service), env_file: envFiles.map(({ path }) => path) };
    for (const [key, list] of Object.entries(paths))
      for (const path of list) checkPath(project, { key, path, isTracked }, findings.reportFor(name));
  }
}

/** Returns the paths whose content a service gets, by their key. The places in volumes have notes of their own. */
function pathsOf(project: Project, name: string, service: ComposeService): Record<string, string[]> {
  const { volumes = [], build } = service;
  const contexts = [build?.context ?? '', ...Object.values(build?.additional_contexts ?? {})];
  return {
    volumes: volumes
      .flatMap((mount) => projectPathOf(project, name, mount) ?? [])
      .filter((path) => project.places.get(path)?.kind !== 'volume'),
    build: contexts.filter((path) => isAbsolute(path)),
  };
}

interface Checked {
  readonly key: string;
  readonly path: string;
  readonly isTracked: FileFilter;
}

function checkPath(project: Project, { key, path, isTracked }: Checked, { refuse, warn }: Report): void {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats === undefined) return;
  const shown = shownPath(project, path);
  if (!isTracked(nameOf(path), stats)) {
    const rule = 'a preview gets only files that Git tracks';
    if (stats.isDirectory()) warn(key, `${shown} is empty, because ${rule}, and Git tracks none in it`);
    else refuse(key, `${rule}, and ${untrackedText(project, path)}`);
    return;
  }
  const lacking = stats.isDirectory() ? [...untrackedIn(nameOf(path), isTracked)] : [];
  if (lacking.length === 0) return;
  const names = lacking.slice(0, NAMED_MAX).map((each) => shownPath(project, decodeFileName(each)));
  const more = lacking.length > NAMED_MAX ? ` and ${lacking.length - NAMED_MAX} more` : '';
  warn(key, `the preview does not get ${names.join(', ')}${more}, which Git does not track`, 'note');
}

/** Names the file that Git would have to track, which for a path through a link is its target. */
function untrackedText(project: Project, path: string): string {
  const [directory, target] = [realpathSync.native(project.directory), realpathSync.native(path)];
  const [shown, remedy] = [shownPath(project, path), 'replace it in compose.preview.yaml, or "git add"'];
  if (target === path || relative(directory, target) === relative(project.directory, path))
    return `${shown} is not one: ${remedy} it`;
  return `${shown} leads to ${shownPath({ directory }, target)}, which is not one: ${remedy} that target`;
}

/** Yields paths in latin1 form. A folder stands for all in it. */
function* untrackedIn(folder: string, isTracked: FileFilter): Generator<string> {
  for (const name of readdirSync(pathOf(folder), 'latin1').sort()) {
    if (name === '.git' || isDesktopFile(name)) continue;
    const path = join(folder, name);
    const stats = lstatSync(pathOf(path));
    if (!isTracked(path, stats)) yield path;
    else if (stats.isDirectory()) yield* untrackedIn(path, isTracked);
  }
}
