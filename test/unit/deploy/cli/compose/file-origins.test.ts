import test from 'ava';
import { PLAIN_ORIGIN } from '#deploy/cli/compose/file-origins.ts';
import { NEW_STACK } from '#deploy/cli/compose/folders/places.ts';
import type { FileReferenceJson } from '#proto/api/docker.ts';
import { effectiveOriginOf } from '#proto/types/file-origins.ts';
import { localFile, translatedService } from './translated.ts';

/* Needs Linux: owners have no effect elsewhere. */

const OWN = process.getuid?.() ?? 0;
const CHOSEN = OWN + 999;
const PRIVATE = { Origin: { UID: CHOSEN, GID: 100, Mode: 0o400 } };

interface Given {
  readonly uid?: number;
  readonly mode?: number;
  readonly service?: object;
  readonly running?: FileReferenceJson;
}

/** `reader` is the owner of a private file; undefined if all users can read it. */
const CASES: [title: string, Given, reader: number | undefined, levels: string[]][] = [
  ['a public file stays public', { mode: 0o644 }, undefined, []],
  ['a private file keeps its owner', { service: { user: '5' } }, CHOSEN, []],
  ["the deploying user's file warns a service that may drop root", { uid: OWN }, OWN, ['warning']],
  ['a service of 0.5.0 that may drop root can still read it', { running: {} }, undefined, ['note']],
  [
    'another umask takes no access away',
    { uid: OWN, running: { Origin: PLAIN_ORIGIN } },
    undefined,
    ['note'],
  ],
  [
    'a newly chosen owner takes access away with a warning',
    { running: { Origin: PLAIN_ORIGIN } },
    CHOSEN,
    ['warning'],
  ],
  ["another user's checkout keeps the owner", { uid: OWN, running: PRIVATE }, CHOSEN, []],
  [
    'a mode in the Compose file counts',
    { service: { secrets: [{ source: 'key', mode: '0444' }] }, running: PRIVATE },
    undefined,
    [],
  ],
];

for (const [title, { uid = CHOSEN, mode = 0o400, service, running }, reader, levels] of CASES)
  test(`file of a secret: ${title}`, (t) => {
    const references = { secrets: running ? [{ ...running, File: { Name: 'key' } }] : [], configs: [] };
    const services = new Map([['shop_web', { isJob: false, mounts: [], configTargets: [], references }]]);
    const { spec, warnings } = translatedService(
      { secrets: [{ source: 'key' }], ...service },
      { secrets: { key: { file: '/key' } } },
      { paths: new Map([['/key', { ...localFile('x', mode), uid }]]), running: { ...NEW_STACK, services } },
    );
    t.deepEqual(
      spec.task.container.secrets?.map((each) => effectiveOriginOf(each)?.uid),
      [reader],
    );
    t.deepEqual(
      warnings.map(({ Level }) => Level),
      levels,
    );
  });
