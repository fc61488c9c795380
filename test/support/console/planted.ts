import type { E2eCluster } from '../e2e/e2e-cluster.ts';
import { deploySampleStack } from './sample-cluster.ts';

function markupOf(place: string): string {
  return `<img class=planted src=x onerror=alert(1) alt=${place}>`;
}

/** Finds an element that markup has become. */
export const PLANTED_ELEMENTS = '.planted';

/** By the place where a user has put it. Some page must show each as text. */
export const PLANTED = {
  name: markupOf('name'),
  label: markupOf('label'),
  nodeLabel: markupOf('node'),
  // No page may grow with a long word.
  environment: markupOf(`environment${'x'.repeat(200)}`),
  message: markupOf('message'),
  error: markupOf('error'),
  log: `cannot start: ${markupOf('log')}`,
};

/** The pages that show it, beside those of the sample. No object can have such a name, but an address can. */
export const PLANTED_PAGES = [
  '/stacks/planted',
  '/stacks/planted?deployment=2',
  '/services/planted_web',
  '/services/unstartable',
  `/nodes?q=${encodeURIComponent(PLANTED.name)}`,
  ...['stacks', 'services', 'nodes', 'volumes'].map((kind) => `/${kind}/${encodeURIComponent(PLANTED.name)}`),
];

/** Adds a stack whose deployment 2 has failed and whose deployment 3 does not end, and a service that cannot start. */
export async function plantMarkup(cluster: E2eCluster): Promise<void> {
  const env = { NOTE: 'none', LABEL: 'none', PAGE: markupOf('config') };
  await cluster.docker('m1', 'node', 'update', '--label-add', `note=${PLANTED.nodeLabel}`, 'w1');
  await deploySampleStack(cluster, 'planted', PLANTED.message, env);
  await cluster.docker(
    ...['m1', 'service', 'create', '--detach', '--name', 'unstartable', '--no-resolve-image'],
    ...[
      '--restart-delay',
      '1ms',
      '--restart-max-attempts',
      '3',
      '--entrypoint',
      `'${PLANTED.error}'`,
      'planted:1',
    ],
  );
  await deploySampleStack(
    cluster,
    'planted',
    PLANTED.message,
    { ...env, FAULT: markupOf('log') },
    { mustFail: true },
  );
  const endless = { options: ['--detach', '--observe', '1h'] };
  await deploySampleStack(
    cluster,
    'planted',
    PLANTED.message,
    { ...env, NOTE: PLANTED.environment, LABEL: PLANTED.label },
    endless,
  );
}
