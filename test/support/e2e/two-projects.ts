import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitFor } from '../wait-for.ts';
import type { E2eCluster } from './e2e-cluster.ts';
import { buildWebImage } from './web-image.ts';

/** An image that all projects may run. */
export const IMAGE = 'shoal.internal/web:1';
/** Is in the environment, the config and the secret of the project `blog`. */
export const PLANTED = 'planted-71c4';

const BLOG = `services:
  db:
    image: ${IMAGE}
    environment: { PASSWORD: ${PLANTED} }
    volumes: ['data:/data']
    secrets: [key]
    configs: [site]
    deploy: { placement: { constraints: [node.hostname==m1] } }
volumes: { data: {} }
secrets: { key: { file: planted } }
configs: { site: { file: planted } }
`;

/**
 * Creates the project `shop`, which is empty and may use managers, and `blog`, which may not. The administrator has deployed
 * the stack `blog` on m1. Returns the id of the container of its service `blog_db`.
 */
export async function createTwoProjects(cluster: E2eCluster): Promise<string> {
  await cluster.docker('m1', 'tag', await buildWebImage(cluster, 'm1', '1'), IMAGE);
  writeFileSync(join(cluster.folder, 'planted'), PLANTED);
  writeFileSync(join(cluster.folder, 'blog.yaml'), BLOG);
  await cluster.docker('m1', 'stack', 'deploy', '-d', '-c', join(cluster.folder, 'blog.yaml'), 'blog');
  const container = await containerOf(cluster, 'blog_db');
  await cluster.shoal('m1', ['project', 'create', 'blog', '--stack', 'blog']);
  await cluster.shoal('m1', ['project', 'create', 'shop', '--stack', 'shop', '--allow', 'managers']);
  return container;
}

/** Waits until a service has a running container on a node, and returns its id. */
export async function containerOf(cluster: E2eCluster, service: string, node = 'm1'): Promise<string> {
  const label = [`com.docker.swarm.service.name=${service}`];
  const running = (): Promise<readonly { readonly Id: string }[]> =>
    cluster.get(node, '/containers/json', { label });
  await waitFor(`${service} runs on ${node}`, async () => (await running()).length > 0);
  return (await running())[0]?.Id ?? '';
}
