import { spawn } from 'node:child_process';
import { copyFileSync, createWriteStream, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { rootCertificates } from 'node:tls';
import { requestOf } from '#proto/api/client.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import type { EngineClient } from '../../cli/engine-client.ts';
import { apiLines } from '../../cli/engine-client.ts';
import { clientOf, removeLocalCluster, startLocalCluster } from '../../local/cluster.ts';
import type { LocalNode } from '../../local/daemon.ts';
import { type Architecture, architectureOf } from '../architecture.ts';
import { writeArchive } from '../archive/archive.ts';
import { installedPackages, writeLicenses } from '../licenses.ts';

/** Names of the images by the stage of the Dockerfile. */
const IMAGES = { client: `shoal:${SHOAL_VERSION}`, daemon: `shoald:${SHOAL_VERSION}` } as const;
const BUILDER = 'package';

/**
 * Makes `shoal-VERSION-images-linux-ARCH.tar` in `folder`, for `docker load`: the images of the client and of the daemon.
 * A daemon of this checkout builds them, and is removed afterwards. Returns the path.
 */
export async function packImages(repo: string, folder: string, architecture: Architecture): Promise<string> {
  if (architecture.debian !== architectureOf().debian)
    throw new Error(`images for ${architecture.debian} can only be built on such a machine`);
  const cluster = await startLocalCluster({ name: BUILDER, managers: 1, workers: 0 });
  try {
    const client = clientOf(cluster.nodes[0] as LocalNode);
    const names = await buildImages(repo, client);
    mkdirSync(folder, { recursive: true });
    const file = join(folder, `shoal-${SHOAL_VERSION}-images-linux-${architecture.debian}.tar`);
    const query = { names };
    await pipeline(await client.open(...requestOf('GET /images/get', { query })), createWriteStream(file));
    return file;
  } finally {
    await removeLocalCluster(BUILDER);
  }
}

/** Builds the images with the builder of a running daemon, and returns their names. */
async function buildImages(repo: string, client: EngineClient): Promise<readonly string[]> {
  const context = mkdtempSync(join(tmpdir(), 'shoal-image-'));
  try {
    writeContext(repo, context);
    for (const [target, name] of Object.entries(IMAGES)) await build(client, context, target, name);
    return Object.values(IMAGES);
  } finally {
    rmSync(context, { recursive: true, force: true });
  }
}

function writeContext(repo: string, context: string): void {
  writeArchive(repo, join(context, 'archive'), architectureOf());
  copyFileSync(join(import.meta.dirname, 'Dockerfile'), join(context, 'Dockerfile'));
  copyFileSync('/usr/bin/busybox', join(context, 'busybox'));
  writeLicenses(join(context, 'licenses'), installedPackages(['*bin/busybox']));
  // For restic, which unlike Node has no certificate authorities built in.
  writeFileSync(join(context, 'ca-certificates.crt'), `${rootCertificates.join('\n')}\n`);
  writeFileSync(join(context, 'passwd'), 'root:x:0:0:root:/root:/bin/sh\n');
  writeFileSync(join(context, 'group'), 'root:x:0:\nshoal:x:999:\n');
}

async function build(client: EngineClient, context: string, target: string, name: string): Promise<void> {
  const packing = spawn('tar', ['--create', '--owner=0', '--group=0', '--directory', context, '.'], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const lines = apiLines(client, 'POST /build', {
    query: { t: name, target, rm: '1' },
    content: { type: 'application/x-tar', data: packing.stdout },
  });
  for await (const { error } of lines) if (error !== undefined) throw new Error(`building ${name}: ${error}`);
}
