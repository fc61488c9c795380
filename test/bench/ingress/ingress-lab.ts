import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { removeLocalCluster, startLocalCluster } from '#deploy/local/cluster.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { E2eCluster, type E2eOpts } from '#test/support/e2e/e2e-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { openHaproxy } from '#test/support/ingress/haproxy-versions.ts';

const CLUSTER = 'benchi';

/** Gives each slice a cluster of its own, and removes it before the next one. */
export class IngressLab implements AsyncDisposable {
  #stack = new AsyncDisposableStack();

  /** Returns a new cluster on whose nodes the image `web:1` is present. */
  async cluster(opts: E2eOpts): Promise<E2eCluster> {
    await this[Symbol.asyncDispose]();
    await removeLocalCluster(CLUSTER);
    await this.#chooseHaproxy();
    const folder = mkdtempSync(join(tmpdir(), 'shoal-bench-ingress-'));
    this.#stack.defer(() => rmSync(folder, { recursive: true, force: true }));
    this.#stack.defer(() => removeLocalCluster(CLUSTER));
    const docker = this.#stack.use(new DockerCli(CLUSTER));
    const cluster = new E2eCluster(await startLocalCluster({ name: CLUSTER, ...opts }), { docker, folder });
    const archive = join(folder, 'image.tar');
    await cluster.docker('m1', 'save', '-o', archive, await buildWebImage(cluster, 'm1', '1'));
    await Promise.all(cluster.nodes.slice(1).map(({ name }) => cluster.docker(name, 'load', '-i', archive)));
    return cluster;
  }

  /** Disposes of something together with the current cluster, also after an interruption. */
  use<T extends AsyncDisposable>(value: T): T {
    return this.#stack.use(value);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const stack = this.#stack;
    this.#stack = new AsyncDisposableStack();
    await stack.disposeAsync();
  }

  /** Daemons run the first HAProxy in PATH. */
  async #chooseHaproxy(): Promise<void> {
    const { PATH, SHOAL_TEST_HAPROXY } = process.env;
    const program = SHOAL_TEST_HAPROXY ?? this.#stack.use(await openHaproxy('3.0')).path;
    process.env['PATH'] = `${dirname(program)}:${PATH}`;
    this.#stack.defer(() => void Object.assign(process.env, { PATH }));
  }
}
