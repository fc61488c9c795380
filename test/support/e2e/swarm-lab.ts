import type { EngineClient } from '#deploy/cli/engine-client.ts';
import { clientOf, type LocalCluster, removeLocalCluster, startLocalCluster } from '#deploy/local/cluster.ts';
import { type LocalNode, signalDaemon, startDaemon } from '#deploy/local/daemon.ts';
import { namespaceOf } from '#deploy/local/lan.ts';
import { forgetCrash, noteExit } from '../crashes.ts';
import { type DockerAnswer, DockerCli } from '../docker-cli.ts';
import { uniqueName } from '../unique-name.ts';
import { waitFor } from '../wait-for.ts';

/* A whole local cluster for a test, with commands, kills and restarts. */

export interface NodeView {
  readonly ID: string;
  readonly Spec: { readonly Role: string };
  readonly Status: { readonly State: string };
  readonly Description: { readonly Hostname: string };
  readonly ManagerStatus?: { readonly Leader?: boolean; readonly Reachability: string };
}

export class SwarmLab implements AsyncDisposable {
  readonly cluster: LocalCluster;
  readonly #cli: DockerCli;

  private constructor(cluster: LocalCluster) {
    this.cluster = cluster;
    this.#cli = new DockerCli(cluster.name);
  }

  /** `name` has three letters, unique to this test. Managers are m1, m2, …, workers w1, … */
  static async open(name: string, managers: number, workers: number): Promise<SwarmLab> {
    return new SwarmLab(
      await startLocalCluster({ name: uniqueName(name), managers, workers, onExit: noteExit }),
    );
  }

  node(name: string): LocalNode {
    const found = this.cluster.nodes.find((node) => node.name === name);
    if (found === undefined) throw new Error(`no node ${name}`);
    return found;
  }

  client(name: string): EngineClient {
    return clientOf(this.node(name));
  }

  docker(name: string, ...args: string[]): Promise<DockerAnswer> {
    return this.#cli.run(this.node(name).socket, args);
  }

  shoal(name: string, ...args: string[]): Promise<DockerAnswer> {
    return this.#cli.runShoal(this.node(name).socket, args);
  }

  /** Runs a script on a node, in a folder. */
  shell(name: string, script: string, folder: string): Promise<DockerAnswer> {
    const namespace = namespaceOf(this.cluster.name, name);
    return this.#cli.shell(this.node(name).socket, script, { folder, namespace });
  }

  /** Kills the daemon of a node and waits until it has ended. */
  async kill(name: string): Promise<void> {
    await this.stop(name, 'SIGKILL');
  }

  async stop(name: string, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const node = this.node(name);
    await waitFor(`${name} stops`, async () => !(await signalDaemon(node, signal)));
  }

  start(name: string): Promise<void> {
    return startDaemon(this.node(name), undefined, noteExit);
  }

  /** Returns the cluster's nodes by host name, as reported by one of its managers. */
  async nodes(by: string): Promise<Map<string, NodeView>> {
    const nodes = await this.client(by).call<NodeView[]>('GET', '/nodes');
    return new Map(nodes.map((node) => [node.Description.Hostname, node]));
  }

  /** Waits until a manager reports the expected state of a node; ignores failed requests. */
  async untilNode(by: string, name: string, what: string, holds: (node: NodeView) => boolean): Promise<void> {
    await waitFor(`${name} ${what}`, async () => {
      const found = (await this.nodes(by)).get(name);
      return found !== undefined && holds(found);
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#cli[Symbol.dispose]();
    await removeLocalCluster(this.cluster.name);
    forgetCrash();
  }
}
