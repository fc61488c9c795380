import type { Query } from '../description.ts';
import { checkFilters, type Effect, effect } from './effect.ts';

const volumes = effect(
  'volumes: are created with their options, listed and removed',
  {
    'POST /volumes/create': 'Name DriverOpts Labels',
    'GET /volumes': '?filters.{dangling,driver,label,name}',
    'DELETE /volumes/{name}': '?force',
    'POST /volumes/prune': '?filters.{all,label,label!}',
  },
  async (t, lab) => {
    const DriverOpts = { type: 'tmpfs', device: 'tmpfs', o: 'size=1m' };
    for (const Name of ['va', 'vb', 'vc', 'vd'])
      await lab.post('/volumes/create', { Name, DriverOpts, Labels: { v: Name } });
    t.regex(await lab.shell('grep " /v " /proc/mounts', { HostConfig: { Binds: ['va:/v'] } }), /size=1024k/);
    const list = async (filters: object): Promise<string[]> => {
      const query = { filters: { label: ['v'], ...filters } };
      return (await lab.get<{ Volumes: { Name: string }[] }>('/volumes', query)).Volumes.map(
        ({ Name }) => Name,
      );
    };
    await checkFilters(t, list, {
      dangling: ['false', 'va'],
      driver: ['other', ''],
      label: ['v=vb', 'vb'],
      name: ['^v[ab]$', 'va vb'],
    });
    const prune = async (filters: object): Promise<string[]> => {
      const query = { filters: { all: ['true'], label: ['v'], ...filters } };
      return (await lab.post<{ VolumesDeleted: string[] }>('/volumes/prune', undefined, query))
        .VolumesDeleted;
    };
    await checkFilters(t, prune, { all: ['false', ''], label: ['v=vb', 'vb'], 'label!': ['v=vc', 'vd'] });
    await t.throwsAsync(lab.delete('/volumes/vb'), { message: /no such volume/i });
    await t.notThrowsAsync(lab.delete('/volumes/vb', { force: 1 }));
  },
);

const SUMMARIES = {
  container: 'ContainerUsage',
  image: 'ImageUsage',
  volume: 'VolumeUsage',
  'build-cache': 'BuildCacheUsage',
};

const diskUsage = effect(
  'disk usage: has the requested types, and their objects if it is verbose',
  { 'GET /system/df': '?type={container,image,volume,build-cache} ?verbose' },
  async (t, lab) => {
    const usage = (query: Query) => lab.get<Record<string, object>>('/system/df', query);
    for (const [type, field] of Object.entries(SUMMARIES))
      t.deepEqual(Object.keys(await usage({ type, verbose: 1 })), [field]);
    const [Id] = [await lab.start(), await lab.create()];
    const counts = { ActiveCount: 1, TotalCount: 2 };
    t.like(await usage({ type: 'container' }), { ContainerUsage: { ...counts, Items: undefined } });
    t.like(await usage({ type: 'container', verbose: 1 }), {
      ContainerUsage: { ...counts, Items: [{ Id }] },
    });
  },
);

export const VOLUMES: readonly Effect[] = [volumes, diskUsage];
