import type { ComponentType } from 'preact';
import type { Action } from '#proto/http/access.ts';
import type { IconName } from '../parts/icon.ts';
import type { ViewProps } from '../parts/page.ts';

export interface View {
  /** The address without `#/`; `:name` stands for one segment. */
  readonly path: string;
  readonly load: () => Promise<ComponentType<ViewProps>>;
  /** The entry in the navigation, shown to users who have the right. Its default is `view`. */
  readonly link?: { readonly label: string; readonly icon: IconName; readonly right?: Action };
}

/** The views by the groups of the navigation, in its order. Each is loaded when it is first shown. */
export const VIEWS: Readonly<Record<string, readonly View[]>> = {
  Workloads: [
    {
      path: '',
      load: async () => (await import('../views/overview/overview.ts')).Overview,
      link: { label: 'Overview', icon: 'overview' },
    },
    {
      path: 'stacks',
      load: async () => (await import('../views/lists/stacks.ts')).Stacks,
      link: { label: 'Stacks', icon: 'stack' },
    },
    {
      path: 'services',
      load: async () => (await import('../views/lists/services.ts')).Services,
      link: { label: 'Services', icon: 'service' },
    },
    { path: 'services/:name', load: async () => (await import('../views/service/service.ts')).Service },
    {
      path: 'logs',
      load: async () => (await import('../views/logs/logs.ts')).Logs,
      link: { label: 'Logs', icon: 'logs', right: 'logs' },
    },
  ],
  Cluster: [],
  Administration: [],
};
