import test from 'ava';
import { translated } from './translated.ts';

const PROXY = {
  image: 'traefik:v3',
  command: ['--entrypoints.websecure.address=:443', '--entrypoints.websecure.http.tls=true'],
  ports: [{ target: 443, published: '443' }],
};
const LABELS = {
  'traefik.http.routers.web.rule': 'Host(`shop.example.com`) && PathPrefix(`/api`)',
  'traefik.http.services.web.loadbalancer.server.port': '8000',
};

function adviceFor(web: object): string[] {
  const { warnings } = translated({ services: { proxy: PROXY, web: { image: 'web:1', ...web } } });
  return warnings.flatMap(({ Message }) => Message.split('\n').map((line) => line.trim()));
}

test('Traefik: its labels get the labels of a route, which end the warning', (t) => {
  for (const web of [{ labels: LABELS }, { deploy: { labels: LABELS } }]) {
    const lines = adviceFor(web).slice(1);
    t.deepEqual(lines, [
      'shoal.http.host: "shop.example.com"',
      'shoal.http.path: "/api"',
      'shoal.http.port: "8000"',
    ]);
    const route = Object.fromEntries(lines.map((line) => line.replaceAll('"', '').split(': ')));
    t.deepEqual(adviceFor({ labels: { ...LABELS, ...route } }), []);
  }
});

test('Traefik: the advice changes no spec, and a service that is switched off gets none', (t) => {
  const { stack } = translated({ services: { proxy: PROXY, web: { image: 'web:1', labels: LABELS } } });
  t.notRegex(JSON.stringify(stack), /shoal\.http/);
  t.deepEqual(adviceFor({ labels: { ...LABELS, 'traefik.enable': 'false' } }), []);
});

test('Traefik: a router without a translation gets the reason', (t) => {
  const labels = { 'traefik.http.routers.web.rule': 'Method(`GET`)' };
  t.regex(
    adviceFor({ labels }).join(),
    /cannot take Traefik's place.*router web gets no route: its rule has/,
  );
});

test('Traefik: the advice keeps basic authentication, and shows no credential', (t) => {
  const labels = {
    ...LABELS,
    'traefik.http.routers.web.middlewares': 'auth,head',
    'traefik.http.middlewares.auth.basicauth.users': 'ann:$apr1$walrus$H6uskkkWIgXLP6ewTrSuBk',
    'traefik.http.middlewares.head.headers.customrequestheaders.Authorization': 'Bearer walrus',
  };
  const advice = adviceFor({ labels }).join('\n');
  t.regex(advice, /basic-auth: "auth-users".*docker secret create auth-users/s);
  t.notRegex(advice, /walrus/);
});
