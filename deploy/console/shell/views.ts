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
    { path: 'stacks/:name', load: async () => (await import('../views/stack/stack.ts')).Stack },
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
    {
      path: 'routes',
      load: async () => (await import('../views/routes/routes.ts')).Routes,
      link: { label: 'Routes', icon: 'route' },
    },
  ],
  Cluster: [
    {
      path: 'nodes',
      load: async () => (await import('../views/node/nodes.ts')).Nodes,
      link: { label: 'Nodes', icon: 'node' },
    },
    { path: 'nodes/:name', load: async () => (await import('../views/node/node.ts')).NodePage },
    {
      path: 'volumes',
      load: async () => (await import('../views/volumes/volumes.ts')).Volumes,
      link: { label: 'Volumes', icon: 'volume' },
    },
    {
      path: 'volumes/:name',
      load: async () => (await import('../views/volumes/volume.ts')).Volume,
    },
    {
      path: 'secrets',
      load: async () => (await import('../views/secrets/secrets.ts')).Secrets,
      link: { label: 'Secrets', icon: 'secret' },
    },
    {
      path: 'configs',
      load: async () => (await import('../views/secrets/configs.ts')).Configs,
      link: { label: 'Configs', icon: 'config' },
    },
    {
      path: 'alerts',
      load: async () => (await import('../views/alerts/alerts.ts')).Alerts,
      link: { label: 'Alerts', icon: 'alert' },
    },
  ],
  Administration: [
    {
      path: 'projects',
      load: async () => (await import('../views/access/projects.ts')).Projects,
      link: { label: 'Projects', icon: 'project' },
    },
    {
      path: 'users',
      load: async () => (await import('../views/access/users.ts')).Users,
      link: { label: 'Users', icon: 'user', right: 'administer' },
    },
    {
      path: 'tokens',
      load: async () => (await import('../views/access/tokens.ts')).Tokens,
      link: { label: 'Tokens', icon: 'token', right: 'account' },
    },
    {
      path: 'audit',
      load: async () => (await import('../views/audit/audit.ts')).Audit,
      link: { label: 'Audit', icon: 'audit', right: 'audit' },
    },
  ],
};
