import { globSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { SHOALD } from '#deploy/local/daemon.ts';
import type { E2eCluster } from './e2e-cluster.ts';

const [FAKETIME] = globSync('/usr/lib/*/faketime/libfaketimeMT.so.1');

/** Sets the clock of a daemon that `restartAt` has started; `offset` is in faketime's notation. */
export function setClock({ folder }: E2eCluster, node: string, offset: string): void {
  writeFileSync(join(folder, 'next.time'), offset);
  renameSync(join(folder, 'next.time'), join(folder, `${node}.time`));
}

export async function restartAt(cluster: E2eCluster, node: string, offset: string): Promise<void> {
  const program = join(cluster.folder, `${node}.shoald`);
  const variables = [
    `LD_PRELOAD=${FAKETIME} FAKETIME_TIMESTAMP_FILE=${cluster.folder}/${node}.time FAKETIME_CACHE_DURATION=1`,
    'FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0',
  ];
  writeFileSync(program, `#!/bin/sh\n${variables.join(' ')} exec ${SHOALD} "$@"\n`, { mode: 0o755 });
  setClock(cluster, node, offset);
  await cluster.stop(node);
  await cluster.start(node, program);
}
