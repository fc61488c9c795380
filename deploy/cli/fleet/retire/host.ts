import { callApi, type Transport } from '#proto/api/client.ts';
import type { NodeJson } from '#proto/api/docker.ts';
import { decodeBody } from '#proto/api/specs/fields.ts';
import { serviceSpec } from '#proto/api/specs/service-spec.ts';
import type { Server } from '../../connection/server.ts';
import { readVolumes } from '../../progress/volume-status.ts';
import { awaitInstallation, DETACHED } from '../install.ts';
import { nameOf } from './decisions.ts';
import { type Holdings, type OnlyCopy, onlyCopiesOf } from './only-copies.ts';

/* Reads what the server of a retiring node has, and uninstalls Shoal there. */

const PATHS_AT_ONCE = 1_000;
const VOLUME_FOLDERS =
  'for path in "$1"/volumes/*/_data "$1"/[0-9]*.[0-9]*/volumes/*/_data; do [ ! -d "$path" ] || echo "$path"; done';

export async function readOnlyCopies(
  manager: Transport,
  server: Server,
  node: NodeJson,
): Promise<OnlyCopy[]> {
  const copies = onlyCopiesOf(await readHoldings(manager, server, node));
  const paths = copies.flatMap(({ path }) => path ?? []);
  const filled = new Set<string>();
  while (paths.length > 0) {
    const body = { Containers: false, Volumes: [], Paths: paths.splice(0, PATHS_AT_ONCE) };
    // The uninstallation also deletes the volumes of a data root on a network file system.
    for (const { Path, Content } of (await callApi(server.client, 'POST /shoal/survey', { body })).Paths)
      if (Content === 'files' || (Content === 'network' && Path.endsWith('/_data'))) filled.add(Path);
  }
  return copies.filter(({ path }) => path === undefined || filled.has(path));
}

async function readHoldings(manager: Transport, server: Server, node: NodeJson): Promise<Holdings> {
  const { client } = server;
  const { Used } = await callApi(manager, 'GET /shoal/nodes/{id}/images', { id: node.ID });
  const { DockerRootDir: ownRoot = '' } = await callApi(client, 'GET /info');
  const dataRoot = ownRoot.replace(/\/\d+\.\d+$/, '');
  const folders = (await server.run(VOLUME_FOLDERS, { args: [dataRoot] })).split('\n');
  return {
    ...{ nodeId: node.ID, name: nameOf(node), usedImages: Used, dataRoot },
    hosts: [nameOf(node), node.Status.Addr ?? '', server.target.host],
    hiddenVolumes: folders.filter((path) => path !== '' && !path.startsWith(`${ownRoot}/volumes/`)),
    localVolumes: (await callApi(client, 'GET /volumes')).Volumes ?? [],
    containers: await callApi(client, 'GET /containers/json', { query: { all: true } }),
    images: await callApi(client, 'GET /images/json'),
    services: (await callApi(manager, 'GET /services')).map(({ Spec }) => decodeBody(serviceSpec, Spec)),
    swarmLabels: (await callApi(manager, 'GET /swarm')).Spec.Labels ?? {},
    volumes: await readVolumes(manager),
  };
}

/** Has the id of the node whose data was deleted. From then on, no daemon can tell a second run whose server this is. */
const MARK = '/run/shoal-retired';

/** Stopping the containers also waits until load balancers have given the node up. systemd restarts the daemon after it. */
const UNINSTALL = [
  'set -e',
  `if [ -x /usr/bin/shoald ]`,
  'then shoald --stop-containers || true',
  'systemctl stop shoal.socket shoal.service',
  `echo "$1" >${MARK}`,
  'shoald --remove-everything',
  'fi',
  '! dpkg-query -s shoal >/dev/null 2>&1 || apt-get -qy -o DPkg::Lock::Timeout=900 -o Dpkg::Use-Pty=0 purge shoal',
  'rm -f /var/lib/shoal/daemon.lock',
  'rmdir /var/lib/shoal 2>/dev/null || true',
].join('; ');

/** Goes on if the client is killed. */
export async function uninstall(server: Server, nodeId: string): Promise<void> {
  await server.run(DETACHED, { args: [UNINSTALL, nodeId] });
}

/** Whether an earlier run has begun to delete this node's data, and no daemon has run since. Waits for its script. */
export async function isBeingUninstalled(server: Server, nodeId: string): Promise<boolean> {
  await awaitInstallation(server);
  const script = `systemctl -q is-active shoal.service || [ ! -e ${MARK} ] || cat ${MARK}`;
  return (await server.run(script)) === nodeId;
}
