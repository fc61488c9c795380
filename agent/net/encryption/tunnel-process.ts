import { fileURLToPath } from 'node:url';
import {
  DetachedProcess,
  type DetachedProcessModules,
  type DetachedProcessOpts,
} from '../detached-process.ts';
import type { TunnelConfig, TunnelReply } from '../tunnel/config.ts';

/** The process that encrypts the overlay networks of this node (agent/net/tunnel). */
export type TunnelProcess = DetachedProcess<TunnelConfig, TunnelReply>;

const PROGRAM = {
  file: fileURLToPath(new URL('../tunnel/main.ts', import.meta.url)),
  // The process allocates nearly nothing per packet, so small heaps suffice.
  nodeFlags: ['--max-old-space-size=64', '--max-semi-space-size=1', '--single-threaded-gc'],
};

export function tunnelProcess(
  place: Pick<DetachedProcessOpts<TunnelConfig>, 'directory' | 'group'>,
  modules: DetachedProcessModules<TunnelReply>,
): TunnelProcess {
  return new DetachedProcess(
    {
      ...place,
      name: 'tunnel',
      program: PROGRAM,
      purpose: 'encrypts overlay networks',
      isIdle: ({ networks }) => networks.length === 0,
    },
    modules,
  );
}
