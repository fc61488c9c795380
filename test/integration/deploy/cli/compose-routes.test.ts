import test from 'ava';
import { loadStack } from '#deploy/cli/compose/load.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import { placesOf, specOf } from '../../../unit/deploy/cli/compose/translated.ts';
import { COMPOSE_ENV as env, writeProject } from './compose-project.ts';

const FILE = `
services:
  web:
    image: web
    expose: [3000, 53/udp]
    labels:
      - team=shop
      - shoal.http.host=shop.test
      - shoal.http.basic-auth=staff
      - shoal.http.certificate=tls
      - shoal.http.maintenance-page=page
    deploy:
      labels:
        shoal.http.www.host: www.shop.test
        shoal.http.www.redirect-to: shop.test
        shoal.http.x.host: x.test
        shoal.http.x.port: 81
        shoal.http.x.basic-auth: undeclared
  other:
    image: web
    labels: {shoal.http.host: a.test}
    deploy: {labels: {shoal.http.host: b.test}}
secrets:
  staff: {file: ./staff}
  tls: {external: true, name: wildcard}
  unused: {file: ./missing}
`;

test('compose: routes count under labels, and bring the secrets and configs that only they name', async (t) => {
  const { stack, problems } = await loadStack({
    cwd: writeProject(t, {
      'compose.yaml': FILE,
      'compose.override.yaml': 'configs: {page: {content: Soon}}',
      staff: 'ann',
    }),
    env,
  });
  const web = specOf(stack, 'web');
  t.like(routesOf(web), [
    { name: '', port: 3000, basicAuthSecret: 'staff', certificateSecret: 'wildcard' },
    { name: 'www', port: undefined },
    { name: 'x', port: 81, basicAuthSecret: 'undeclared' },
  ]);
  t.deepEqual(Object.keys(web.task.container.labels ?? {}), ['team', 'com.docker.stack.namespace']);
  t.is(web.task.container.secrets, undefined);
  t.deepEqual(
    [...(stack.Secrets ?? []), ...(stack.Configs ?? [])].map(({ Name, Data }) => [Name, Data]),
    [
      ['shop_staff', btoa('ann')],
      ['shop_page', btoa('Soon')],
    ],
  );
  t.deepEqual(placesOf(problems), ['other labels.shoal.http.host']);
});
