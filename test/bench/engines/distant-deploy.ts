import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { enableAccess } from '#test/support/e2e/access.ts';
import { delayLink } from '../../chaos/links.ts';
import { IngressLab } from '../ingress/ingress-lab.ts';
import { median } from '../statistics.ts';

const SERVICES = 10;
const RUNS = 5;
const ONE_WAY_MS = 50;

/** Returns how much longer deployments without changes take over a slow link, for a user who has logged in by HTTPS. */
export async function timeDistantDeploys(): Promise<number[]> {
  await using lab = new IngressLab();
  const cluster = await lab.cluster({ managers: 1, workers: 0 });
  const cwd = join(cluster.folder, 'shop');
  writeProject(cwd);
  using access = await enableAccess(cluster);
  const laptop = await access.user('ada', 'administrator');
  const timeRuns = async (): Promise<number[]> => {
    const times: number[] = [];
    while (times.length < RUNS) {
      const startMs = performance.now();
      await laptop.shoal(['deploy'], { cwd });
      times.push(performance.now() - startMs);
    }
    return times;
  };
  await laptop.shoal(['deploy'], { cwd });
  const nearMs = median(await timeRuns());
  await using _delay = await delayLink(cluster.node('m1'), {
    lan: cluster.lan,
    folder: cluster.folder,
    delayMs: ONE_WAY_MS,
  });
  return (await timeRuns()).map((ms) => ms - nearMs);
}

/** One service is built, has a route and mounts a folder; the others have an image. */
function writeProject(folder: string): void {
  mkdirSync(join(folder, 'files'), { recursive: true });
  writeFileSync(join(folder, 'files/a'), 'a');
  writeFileSync(join(folder, 'Dockerfile'), 'FROM web:1\nENV A=1\n');
  const web = { build: '.', labels: { 'shoal.http.host': 'shop.localhost' }, volumes: ['./files:/files:ro'] };
  const others = Array.from({ length: SERVICES - 1 }, (_, at) => [`s${at}`, { image: 'web:1' }] as const);
  writeFileSync(
    join(folder, 'compose.yaml'),
    stringify({ services: { web, ...Object.fromEntries(others) } }),
  );
}
