import { DOWNLOADS_MAX } from '#agent/core/image/transfer/fetcher.ts';
import { UPLOADS_MAX } from '#agent/core/registry/push.ts';
import type { DaemonOpts } from './flags.ts';

/**
 * The settings that a running daemon applies when it reloads its configuration: those that dockerd reloads, as far as they
 * have an effect in Shoal.
 */
export type ReloadableOpts = Pick<
  DaemonOpts,
  'labels' | 'logLevel' | 'registryMirrors' | 'insecureRegistries' | 'transfers'
>;

/**
 * Changes the reloadable settings of `opts` in place: every part of the daemon shares this object and reads a setting
 * when it needs it.
 */
export function applyReload(opts: ReloadableOpts, next: ReloadableOpts): void {
  const { labels, logLevel, registryMirrors, insecureRegistries, transfers } = next;
  Object.assign(opts, { labels, logLevel, registryMirrors, insecureRegistries, transfers });
}

/** Returns the attributes of dockerd's `daemon reload` event. */
export function reloadAttributes(
  opts: ReloadableOpts & Pick<DaemonOpts, 'hostname'>,
): Record<string, string> {
  return {
    name: opts.hostname,
    debug: String(opts.logLevel === 'debug'),
    labels: JSON.stringify(opts.labels),
    'insecure-registries': JSON.stringify(opts.insecureRegistries),
    'registry-mirrors': JSON.stringify(opts.registryMirrors),
    'max-concurrent-downloads': String(opts.transfers.downloadsMax ?? DOWNLOADS_MAX),
    'max-concurrent-uploads': String(opts.transfers.uploadsMax ?? UPLOADS_MAX),
    'live-restore': 'true',
    'default-runtime': 'crun',
  };
}
