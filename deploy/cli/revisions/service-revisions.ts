import type { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { RevisionView } from '#proto/api/services.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { withShortDigests } from '#proto/base/text.ts';
import { humanAge } from '#proto/text/age.ts';
import type { Hider } from '#proto/text/credentials.ts';
import { credentialHider } from '#proto/text/credentials.ts';
import type { SpecDifference } from '#proto/text/spec-difference.ts';
import { specDifference } from '#proto/text/spec-difference.ts';
import { clientFor } from '../context.ts';
import type { EngineClient } from '../engine-client.ts';
import { addList, type ListOpts, printList } from '../list.ts';
import { parseWhole } from '../option-values.ts';
import { followProgress } from '../progress/service.ts';
import { harmless } from '../terminal.ts';

/** `shoal service history`, `diff` and `promote`. */
export function addRevisions(service: Command): void {
  addList(service, 'history <service>', 'numbers')
    .description('List the specs that a service had, with who changed what, and how the update went')
    .action(async (name: string, opts: ListOpts, command: Command) => {
      const revisions = await revisionsOf(clientFor(command), name);
      printList(opts, historyRows(revisions, Date.now()), {
        headings: ['REVISION', 'CREATED', 'AUTHOR', 'CHANGED', 'UPDATE'],
        row: (row) => row,
        key: ([number = '']) => number,
        json: revisions,
      });
    });
  service
    .command('diff <service> <revision> [other]')
    .description('Show how two specs of a service differ; without a second one, from the current spec')
    .action(async (name: string, revision: string, other: string | undefined, _opts, command: Command) => {
      const revisions = await revisionsOf(clientFor(command), name);
      const last = revisions.at(-1) as RevisionView;
      const [before, after] = [
        revisionIn(revisions, name, revision),
        other === undefined ? last : revisionIn(revisions, name, other),
      ];
      const hide = credentialHider(revisions.map(({ Spec }) => Spec));
      const lines = differenceLines(specDifference(before.Spec, after.Spec), hide);
      console.log(lines.length === 0 ? 'The specs are equal.' : lines.join('\n'));
    });
  service
    .command('promote <service>')
    .description('Continue an update that waits for its canaries')
    .option('-d, --detach', 'do not wait until it has converged', false)
    .action(async (name: string, opts: { detach: boolean }, command: Command) => {
      const client = clientFor(command);
      const { ID } = await callApi(client, 'GET /services/{id}', { id: name });
      await callApi(client, 'POST /shoal/services/{id}/promote', { id: ID });
      console.log(name);
      if (!opts.detach) await followProgress(client, ID);
    });
}

function revisionsOf(client: EngineClient, name: string): Promise<readonly RevisionView[]> {
  return callApi(client, 'GET /shoal/services/{id}/revisions', { id: name });
}

/** Returns a row for each revision, the newest first. */
export function historyRows(revisions: readonly RevisionView[], nowMs: number): string[][] {
  return revisions
    .map(({ Revision, CreatedAt, Author = '', Outcome, Result, Cause, Spec }, index) => {
      const before = revisions[index - 1];
      const first = Revision === 1 ? 'created' : 'oldest kept';
      const changed =
        before === undefined ? first : differenceSummary(specDifference(before.Spec, Spec)) || 'nothing';
      const created = `${humanAge(Date.parse(CreatedAt), nowMs)} ago`;
      return [
        String(Revision),
        created,
        harmless(Author),
        changed,
        harmless(Outcome ?? (Result === 'failed' ? `failed: ${Cause?.Message}` : '')),
      ];
    })
    .reverse();
}

function revisionIn(revisions: readonly RevisionView[], name: string, text: string): RevisionView {
  const found = revisions.find(({ Revision }) => Revision === parseWhole(text));
  if (found !== undefined) return found;
  const known = revisions.map(({ Revision }) => Revision).join(', ');
  throw new ShoalError('NOT_FOUND', `service ${name} has no revision ${text}: it has ${known}`);
}

/** Sends a rollback request and follows the updates that it starts. */
export async function rollBack(
  client: EngineClient,
  name: string,
  revision: string,
  detach: boolean,
): Promise<void> {
  const { Services } = await callApi(client, 'POST /shoal/services/{id}/rollback', {
    id: name,
    query: { revision },
  });
  if (!detach) for (const id of Services) await followProgress(client, id);
}

/* Describes the difference between two service specs as text. */

/** Returns the difference as lines without credentials, such as `- TaskTemplate.ContainerSpec.Image: nginx:1`. */
export function differenceLines(
  { removed, added }: SpecDifference,
  hide: Hider = credentialHider([]),
): string[] {
  const lines = [
    ...removed.map((value) => ({ sign: '-', name: value.path.join('.'), ...value })),
    ...added.map((value) => ({ sign: '+', name: value.path.join('.'), ...value })),
  ];
  // The sort is stable: old values stay before new ones.
  lines.sort((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0));
  return lines.map(({ sign, name, value }) => `${sign} ${name}: ${hide(name, value)}`);
}

/** A summary names at most this many settings and counts the rest. */
const NAMED_MAX = 3;

/** Fields whose values are short enough for a summary. */
const WITH_VALUES: Readonly<Record<string, string>> = { Image: 'image', Replicas: 'replicas' };

/** Returns what changed in a few words, such as `image nginx:1 to nginx:2, env`. */
export function differenceSummary({ removed, added }: SpecDifference): string {
  const names = new Set([...added, ...removed].map(({ path }) => settingOf(path)));
  const main = Object.keys(WITH_VALUES).filter((name) => names.has(name));
  const words = [...new Set([...main, ...names])].map((name) => {
    const label = WITH_VALUES[name];
    if (label === undefined) return wordsOf(name);
    const [old, now] = [removed, added].map((values) => values.find(({ path }) => settingOf(path) === name));
    return old && now ? `${label} ${changeOf(old.value, now.value)}` : label;
  });
  const more = words.length - NAMED_MAX;
  return words.slice(0, NAMED_MAX).join(', ') + (more > 0 ? ` and ${more} more` : '');
}

/** Fields that only group others. */
const GROUPS = new Set(['TaskTemplate', 'ContainerSpec', 'Mode', 'Replicated', 'EndpointSpec', 'Resources']);

function settingOf(path: readonly string[]): string {
  return path.find((name) => !GROUPS.has(name)) ?? path.join('.');
}

/** Converts a field name to words: `StopGracePeriod` to `stop grace period`. */
function wordsOf(name: string): string {
  return name.replace(/([a-z])([A-Z])/g, '$1 $2').toLowerCase();
}

/** Digests show only if the name stays, as it does for the images that a deployment builds. */
function changeOf(old: string, now: string): string {
  const [oldName] = old.split('@');
  const [name, digest] = now.split('@');
  return oldName === name ? withShortDigests(`${old} to ${digest ?? now}`) : `${oldName} to ${name}`;
}
