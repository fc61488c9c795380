import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { checkKeys } from '#deploy/cli/compose/check-keys.ts';
import { readMessages } from '#deploy/cli/compose/compose-messages.ts';
import { isParent, joinKeys, KEY_RULES, ruleOf } from '#deploy/cli/compose/keys.ts';
import type { ComposeModel } from '#deploy/cli/compose/model.ts';
import { Findings } from '#proto/text/deployment-problems.ts';
import { placesOf, translated, translatedService } from './translated.ts';

interface Schema {
  readonly $ref?: string;
  readonly oneOf?: readonly Schema[];
  readonly anyOf?: readonly Schema[];
  readonly allOf?: readonly Schema[];
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly patternProperties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: boolean | Schema;
  readonly definitions?: Readonly<Record<string, Schema>>;
  readonly $defs?: Readonly<Record<string, Schema>>;
}

const ROOT = JSON.parse(
  readFileSync(join(import.meta.dirname, '../../../../data/compose-spec/compose-spec.json'), 'utf8'),
) as Schema;

/** Every key of the Compose specification, such as `services.*.ports.mode`. */
const SCHEMA_KEYS: readonly string[] = [...new Set(keysBelow(ROOT, []))];

function keysBelow(schema: Schema, path: readonly string[]): string[] {
  const { $ref, oneOf = [], anyOf = [], allOf = [], items, properties = {}, patternProperties = {} } = schema;
  const same = [
    ...oneOf,
    ...anyOf,
    ...allOf,
    items,
    $ref && (ROOT.$defs ?? ROOT.definitions)?.[$ref.replace(/.*\//, '')],
  ];
  const patterns = Object.entries(patternProperties).filter(([pattern]) => pattern !== '^x-');
  const named = [...patterns.map(([, each]) => each), schema.additionalProperties];
  return [
    ...same.flatMap((each) => (each ? keysBelow(each, path) : [])),
    ...named.flatMap((each) => (typeof each === 'object' ? keysBelow(each, [...path, '*']) : [])),
    ...Object.entries(properties).flatMap(([key, each]) => [
      [...path, key].join('.'),
      ...keysBelow(each, [...path, key]),
    ]),
  ];
}

const TABLE = KEY_RULES.flatMap((rule) =>
  rule.keys.map((key) => ({ ...rule, path: joinKeys(rule.parent, key) })),
);

function isCovered(path: string): boolean {
  const above = path.split('.').map((_key, at, keys) => keys.slice(0, at).join('.'));
  return isParent(path) || ruleOf(path) !== undefined || above.some((each) => ruleOf(each)?.coversChildren);
}

test('keys: the table has every key of the specification, at every depth', (t) => {
  t.true(SCHEMA_KEYS.length > 300);
  t.deepEqual(
    SCHEMA_KEYS.filter((path) => !isCovered(path)),
    [],
  );
});

/** Keys of a later specification than the one in test/data. */
const NEWER_KEYS = ['jobs', 'services.*.umask', 'services.*.networks.*.use_service_name_alias'];

test('keys: the table has only keys of the specification, each once', (t) => {
  const paths = TABLE.map(({ path }) => path);
  t.deepEqual(
    paths.filter((path) => ![...SCHEMA_KEYS, ...NEWER_KEYS].includes(path) || isParent(path)),
    [],
  );
  t.is(new Set(paths).size, paths.length);
});

test('keys: each one that the table refuses or warns of is reported with its place and reason', (t) => {
  for (const { path, verdict, note } of TABLE) {
    const keys = path.replaceAll('*', 'a').split('.');
    const findings = new Findings();
    checkKeys(keys.reduceRight<unknown>((value, key) => ({ [key]: value }), '1') as ComposeModel, findings);
    const place = keys.join('.').replace(/^services\.a\./, 'a ');
    t.deepEqual(placesOf(findings.problems), verdict === 'refused' ? [place] : [], path);
    t.deepEqual(placesOf(findings.warnings), verdict === 'warned' ? [place] : [], path);
    for (const { Message } of [...findings.problems, ...findings.warnings])
      t.true(note !== '' && Message.endsWith(note), path);
  }
});

test('keys: one of a newer Compose is refused, at any depth', (t) => {
  const { problems } = translatedService(
    { novel: 1, ports: [{ target: 80, novel: 1 }] },
    { novel: 1, volumes: { v: { novel: 1 } } },
  );
  t.deepEqual(placesOf(problems), ['novel', 'volumes.v.novel', 'web novel', 'web ports.novel']);
});

test('keys: extensions are left alone, unless they look like those of Shoal', (t) => {
  const service = { image: 'a', 'x-other': { cpuset: 1 }, 'x-shoal-env': 'A', environment: { cpuset: '1' } };
  const { warnings } = translated({ 'x-anchor': {}, services: { 'x-ray': service } });
  t.deepEqual(placesOf(warnings), ['x-ray x-shoal-env']);
});

test("keys: Compose's warnings that a key needs Swarm are dropped, and others stay", (t) => {
  const stderr = [
    'service "db": deploy.labels are only applied to Swarm services',
    'service "db": deploy.placement is only honored by the Swarm scheduler',
    'uid is not supported outside Swarm mode and will be ignored',
    'volume data: external.name is deprecated',
  ].map((text) => `time="2027-01-01T00:00:00Z" level=warning msg=${JSON.stringify(text)}`);
  t.deepEqual(readMessages(stderr.join('\n')).warnings, ['volume data: external.name is deprecated']);
});

test('keys: umask is read in octal and in decimal form, and 0 is a value', (t) => {
  const umaskOf = (umask?: string): unknown => translatedService({ umask }).spec.task.container.umask;
  t.deepEqual(['0027', '23', '0', undefined].map(umaskOf), [0o027, 0o027, 0, undefined]);
});

test('keys: use_service_name_alias takes the name of the service off one network', (t) => {
  const { spec, problems } = translatedService({
    networks: { back: null, front: { aliases: ['shop-web'], use_service_name_alias: false } },
  });
  t.deepEqual(problems, []);
  t.deepEqual(
    spec.task.networks?.map(({ aliases }) => aliases),
    [['web'], ['shop-web']],
  );
});

test('keys: build.no_cache_filter reaches the build without a warning', (t) => {
  const { builds, problems, warnings } = translatedService({ build: { no_cache_filter: ['deps'] } });
  t.deepEqual([builds[0]?.build.no_cache_filter, problems, warnings], [['deps'], [], []]);
});
